package enginelog

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestSGLangsArgumentsTellItsRelease(t *testing.T) {
	for arguments, wantRelease := range map[string]string{
		"ServerArgs(model_path='M', enable_cp_decode_attn_tp=False)":    "0.5",
		"{'model_path': 'M', 'enable_cp_decode_attn_tp': False}":        "1.0.1",
		"{'model_path': 'M', 'hybrid_cache_checkpoint_policy': 'both'}": "",
	} {
		log := mustReadLog(t, "[2026-03-02 09:00:00] server_args="+arguments+"\n")

		expect.Equal(t, arguments, log.Release(), wantRelease)
	}
}
