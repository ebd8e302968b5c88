package tunable

import (
	"slices"
	"strings"
)

// AllFlags returns the table of flags.
func AllFlags() []Flag { return slices.Clone(flagTable) }

// FlagsIn returns the flags of some groups, in the order of the table.
func FlagsIn(groups ...FlagGroup) []Flag {
	return slices.DeleteFunc(AllFlags(), func(f Flag) bool { return !slices.Contains(groups, f.Group) })
}

// FlagNamed returns the flag with a name or an alias, which may have its dashes, or else the zero Flag.
func FlagNamed(name string) Flag {
	name = strings.TrimPrefix(name, "--")
	return firstFlag(func(f Flag) bool { return f.Name == name || slices.Contains(f.Aliases, name) })
}

// FlagFor returns Reprise's own flag for a key, or else the zero Flag.
func FlagFor(key string) Flag {
	return firstFlag(func(f Flag) bool { return key != "" && f.Key == key && f.Group != OfEngine })
}

func firstFlag(matches func(Flag) bool) Flag {
	if i := slices.IndexFunc(flagTable, matches); i >= 0 {
		return flagTable[i]
	}
	return Flag{}
}

// FleetFlag returns the flag of a key with its dashes if it is in the group [Fleet], or else "". It leaves out --dp,
// which is refused under SGLang.
func FleetFlag(key string) string {
	if f := FlagFor(key); f.Group == Fleet && key != DataParallel {
		return "--" + f.Name
	}
	return ""
}

// Setter returns what precedes the value of a fleet's key on a command line, such as "--tp " or "--set engine.rules=".
func Setter(key string) string {
	if flag := FleetFlag(key); flag != "" {
		return flag + " "
	}
	return "--set " + key + "="
}

// ReplacesSet reports whether simulate has the flag, and takes it for every use of its key.
func (f Flag) ReplacesSet() bool {
	return f.Key != "" && !slices.Contains([]FlagGroup{OfEngine, ForwardPass, Narrow}, f.Group)
}

// IsHidden reports whether the flag is that of an engine or a benchmark, which no help lists.
func (f Flag) IsHidden() bool { return f.Group == OfEngine || f.Kind == GammaShape }

// NeedsGeneratedTraffic reports whether a name without dashes is that of a benchmark's flag. It means something else
// than its counterpart with a trace, where --rate counts conversations and --limit repeats nothing.
func NeedsGeneratedTraffic(name string) bool {
	f := FlagNamed(name)
	isAlias := name != f.Name
	return f.Kind == GammaShape || (isAlias && (f.Group == Load || f.Group == Traffic))
}

// TypedName returns the name of the flag in an origin such as "--tp", "--tp 2,4" or "--vary tp=2,4".
func TypedName(origin string) string {
	flag, argument, _ := strings.Cut(origin, " ")
	if !strings.HasPrefix(flag, "--") {
		return ""
	}
	if flag == "--vary" || flag == "--also" {
		flag, _, _ = strings.Cut(argument, "=")
	}
	return strings.TrimPrefix(flag, "--")
}

// Unit returns the unit of the key if the flag takes only a time, or else "".
func (f Flag) Unit() string {
	if f.Kind != Time && f.Kind != TimeOrSeconds {
		return ""
	}
	return f.Key[strings.LastIndexByte(f.Key, '_')+1:]
}

// Covers reports whether key is the flag's key or a part of it. A flag of the group [Window] also covers the section
// that holds its key, because it turns that section on.
func (f Flag) Covers(key string) bool {
	isSection := f.Group == Window && key == f.Key[:strings.LastIndexByte(f.Key, '.')] && key != "arrival"
	return isSection || (f.Key != "" && strings.HasPrefix(key+".", f.Key+"."))
}

// FlagNamedAfter turns the last part of a key into a flag: engine.max_num_seqs gives --max-num-seqs.
func FlagNamedAfter(key string) string {
	return "--" + strings.ReplaceAll(key[strings.LastIndexByte(key, '.')+1:], "_", "-")
}

// IsFlagForKey reports whether the origin of a key's value, such as "--rate" or "--server-command --max-num-seqs",
// is that key's own flag. A message then names the flag alone. It is false for a key that a flag only implies, and
// for a field of a server's flag that takes JSON.
func IsFlagForKey(origin, key string) bool {
	flag := origin[strings.LastIndexByte(origin, ' ')+1:]
	if !strings.HasPrefix(flag, "--") {
		return false
	}

	isPlainServerFlag := flag != origin && strings.Count(key, ".") == 1
	row := FlagNamed(flag)
	isJSONField := row.Kind == Verbatim && key != row.Key
	return isPlainServerFlag || flag == FlagNamedAfter(key) || (row.Covers(key) && !isJSONField)
}
