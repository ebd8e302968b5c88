package terms_test

import _ "github.com/reprise-sim/reprise/internal/testkit/nohub"
