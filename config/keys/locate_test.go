package keys_test

import (
	"testing"

	"github.com/reprise-sim/reprise/config/keys"
	"github.com/reprise-sim/reprise/internal/testkit/expect"
	"github.com/reprise-sim/reprise/internal/text/invalid"
	"github.com/reprise-sim/reprise/internal/text/usererr"
)

// Aliases gives one key another name.
func (*houseSettings) Aliases() map[string]string {
	return map[string]string{"garden.oaks": "garden.trees"}
}

func readingWithFlags() *keys.Reading {
	reading := keys.Read(new(defaultHouse()), nil)
	reading.Flags = map[string]string{"garden.trees": "--trees", "height": "--max-time", "lift": "--lift", "name": "--name"}
	return reading
}

func TestASettingHasTheNameUnderWhichItWasGiven(t *testing.T) {
	const trees = usererr.Key("garden.trees")
	for _, c := range []struct {
		kind           keys.Kind
		at, assignment string

		asSubject, asOther, beforeFreeSentence, setter string
	}{
		{keys.Flag, "--trees", "garden.trees=1", "--trees", "--trees", "", "--trees 2"},
		{keys.Flag, "--lift", "lift=true", "--trees", "--trees", "", "--trees 2"},
		{keys.Flag, "--lawn", "garden.trees=0", "--trees", "--trees", "", "--trees 2"},
		{keys.Flag, "--wood", "garden.trees=9", "--wood: garden.trees", "garden.trees (--wood)", "", "--trees 2"},
		{keys.Argument, "--set garden.trees=1", "garden.trees=1", "garden.trees", "garden.trees", "garden.trees: ", "--set garden.trees=2"},
		{keys.Argument, "--set garden.oaks=1", "garden.oaks=1", "garden.oaks", "garden.oaks", "garden.oaks: ", "--set garden.oaks=2"},
		{keys.File, "h:1:2", "garden.trees=1", "h:1:2: garden.trees", "garden.trees (h:1:2)", "h:1:2: garden.trees: ", "--trees 2"},
		{keys.Varied, "--vary trees=1,3", "garden.trees=1", "--vary trees", "--vary trees", "", "--vary trees=2"},
		{keys.Server, "--deployment p:3 --n", "garden.trees=1", "p:3: --n", "--n (p:3)", "p:3: --n: ", "--trees 2"},
		{keys.Server, "s.sh --n", "garden.trees=1", "s.sh: --n", "--n (s.sh)", "s.sh: --n: ", "--trees 2"},
		{keys.Server, "--server-command --n", "garden.trees=1",
			"--server-command: --n", "--n (--server-command)", "--server-command: --n: ", "--trees 2"},
		{keys.Server, "--deployment p:3 --no-n", "garden.trees=1",
			"p:3: --no-n: garden.trees", "garden.trees (p:3: --no-n)", "p:3: --no-n: garden.trees: ", "--trees 2"},
	} {
		reading := readingWithFlags()
		reading.SetAs(c.kind, c.at, c.assignment)
		locate := func(key usererr.Key, message *usererr.Error) string {
			return reading.Locate(invalid.Setting(string(key), 1, message)).Error()
		}

		expect.Equal(t, c.at, locate(trees, usererr.Needs(usererr.This, "water")), c.asSubject+" needs water.")
		expect.Equal(t, c.at, locate("floors", usererr.Needs(usererr.This, trees)), "floors needs "+c.asOther+".")

		freeSentence := usererr.New("it is dry").Remedy("Use %s", usererr.This.To(2))
		expect.Equal(t, c.at, locate(trees, freeSentence), c.beforeFreeSentence+"it is dry.\n  Use "+c.setter)
	}
}

func TestAnUnknownKeyLeadsToTheKeyOfItsFlagOrToOneThatContainsIt(t *testing.T) {
	for argument, key := range map[string]string{"max_time=1": "height", "fenc=1": "garden.fence"} {
		reading := readingWithFlags()
		reading.Set(argument)
		expect.Says(t, argument, reading.Err(), "Did you mean "+key+"?")
	}
}

func TestAssignmentsCanBePasted(t *testing.T) {
	for want, assignment := range map[string]usererr.Assignment{
		"--max-time 500ms":     usererr.Key("height").To(500),
		"--lift":               usererr.Key("lift").To(true),
		"--lift=false":         usererr.Key("lift").To(false),
		"--name 'a<b'":         usererr.Key("name").To("a<b"),
		"--set sizes='[1, 2]'": usererr.Key("sizes").To("[1, 2]"),
	} {
		problem := readingWithFlags().Locate(invalid.Setting("floors", 1, usererr.New("no").Remedy("%s", assignment)))
		expect.Equal(t, "text", problem.Text, "no.\n  "+want)
	}
}

func TestAPoolNamesItsOwnKeysAndThoseThatItInherits(t *testing.T) {
	reading := readingWithFlags()
	reading.Set("shed.kind=flat")
	reading.SetBy("--trees", "garden.trees=1")
	keysInShed := map[string]string{"garden.kind": "shed.kind", "garden.trees": "garden.trees"}

	for _, c := range [][3]string{{"kind", "trees", "shed.kind needs --trees."}, {"trees", "kind", "--trees needs shed.kind."}} {
		err := invalid.Setting(c[0], 1, usererr.Needs(usererr.This, usererr.Sibling(c[1])))
		err.Field = "garden." + err.Field
		err.Wording = err.Message().InPool(func(key string) string { return keysInShed[key] })
		err.Field = keysInShed[err.Field]
		expect.Equal(t, c[0], reading.Locate(err).Error(), c[2])
	}
}
