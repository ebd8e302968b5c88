package ui

import (
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

func TestAgentsTasksAreOfferedAtTheirRecordedTimesFrom100(t *testing.T) {
	for _, c := range []struct {
		file upload
		want string
	}{
		{upload{tasks: 99, calls: 500}, byUsers},
		{upload{tasks: 100, calls: 500}, byScale},
		{upload{tasks: 99, calls: 99}, byScale}, // single requests
	} {
		expect.Equal(t, c.file.tasks, c.file.naturalAxis(), c.want)
	}
}
