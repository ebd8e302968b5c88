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
		{upload{numTasks: 99, numCalls: 500}, byUsers},
		{upload{numTasks: 100, numCalls: 500}, byScale},
		{upload{numTasks: 99, numCalls: 99}, byScale}, // single requests
	} {
		expect.Equal(t, c.file.numTasks, c.file.defaultLoadKind(), c.want)
	}
}
