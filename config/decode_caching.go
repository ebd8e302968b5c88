package config

import (
	"github.com/reprise-sim/reprise/internal/base/tunable"
	"github.com/reprise-sim/reprise/internal/run/deploy"
)

// isSGLangDecode reports whether the pool is a decode pool of SGLang, whose defaults differ from the common engine's.
func (p *pool) isSGLangDecode() bool { return deploy.IsSGLangDecode(&p.Engine, p.role) }

// statesDecodeCaching reports whether a decode pool's own key, or the flag of its servers, decides on its prefix cache.
// The common key cannot turn that cache on, because it stands for the absence of --disable-radix-cache.
func (p *pool) statesDecodeCaching() bool {
	command := p.serverSync().commandFor(p.role)
	hasFlag := command != nil && command.EnablesDecodeCache()
	return hasFlag || p.isSet(tunable.PoolKey(p.sectionKey(), tunable.PrefixCaching))
}

// keepsEarlierDecodeCaching reports whether the engines are those of a run of version 0.11.0 or earlier, whose decode
// pools took their prefix cache from the common key.
func (s *storedRun) keepsEarlierDecodeCaching(isRepeated bool) bool {
	return s != nil && s.lacksDecodeCaching && (isRepeated || s.lacksDerivedList)
}

// applyEarlierStateRule turns off the prefix cache of an SGLang decode pool where such a run did so without storing it:
// for a model with a pool of recurrent states, under the policy fcfs.
func (p *pool) applyEarlierStateRule(derived *derivedEngine) {
	hasStatePool := p.Engine.Layout != nil && p.Engine.Layout.States > 0
	if hasStatePool && p.Engine.SGLang.SchedulePolicy == "fcfs" {
		p.Engine.EnablePrefixCaching = false
		derived.Engine.EnablePrefixCaching = false
	}
}
