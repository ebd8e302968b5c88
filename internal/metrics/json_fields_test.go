package metrics

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/base/files/jsonfield"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

type poolsByFields struct{ pools []Deployment }

func (p *poolsByFields) UnmarshalJSON(text []byte) error {
	return unmarshalFields(text, []jsonField{{"pools", &p.pools}})
}

func TestAValueOfTheWrongTypeIsNamedByAllItsKeys(t *testing.T) {
	err := jsonfield.UnmarshalText([]byte(`{"pools":[{"gpu":7}]}`), new(poolsByFields))

	expect.Says(t, "the error", err, "pools.gpu has a JSON number")
}
