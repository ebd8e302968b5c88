package runs

import (
	"encoding/json"
	"math"
	"strings"

	"github.com/tidwall/gjson"

	"github.com/reprise-sim/reprise/internal/results/summarykey"
)

// Reprice recomputes the total cost and the cost per million output tokens in the summary's scaling section, at another
// price per GPU-hour. It changes no file.
func (r *Run) Reprice(usdPerGPUHour float64) {
	var summary map[string]any
	decoder := json.NewDecoder(strings.NewReader(r.Summary.Raw))
	decoder.UseNumber()
	_ = decoder.Decode(&summary) // Open has checked it

	scaling, _ := summary["scaling"].(map[string]any)
	usd := usdPerGPUHour * r.Figure(summarykey.GPUHours)
	if scaling == nil || math.IsNaN(usd) {
		return
	}

	scaling["usd"] = usd
	if perMillion, ok := scaling["per_million_output_tokens"].(map[string]any); ok {
		perMillion["usd"] = usdPerGPUHour * r.Summary.Get(summarykey.GPUHoursPerMillionOutputTokens).Num
	}
	if text, err := json.Marshal(summary); err == nil { // a cost may be too large for JSON
		r.Summary = gjson.ParseBytes(text)
	}
}
