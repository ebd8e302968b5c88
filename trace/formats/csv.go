package formats

import (
	"github.com/reprise-sim/reprise/trace"
	"github.com/reprise-sim/reprise/trace/sheet"
)

func init() {
	register(Format{
		Name:            sheet.Name,
		About:           "tables of Azure, BurstGPT or your own: arrival, input and output tokens in columns",
		Looks:           "a header with a timestamp, input_tokens and output_tokens, or names like these",
		Sniff:           sheet.Sniff,
		isTable:         true,
		acceptedOptions: logOptions,
		Open: func(inputs []*trace.Input, o Options) (trace.Trace, error) {
			if err := sheet.Idle(o.BlockSize, o.IDs, o.IDsCover); err != nil {
				return nil, err
			}
			return sheet.OpenWith(inputs, o.forLog())
		},
	})
}
