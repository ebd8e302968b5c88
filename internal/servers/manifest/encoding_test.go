package manifest

import (
	"strings"
	"testing"

	"github.com/reprise-sim/reprise/internal/testkit/expect"
)

// composeWithRemarks has the word REMARK in a comment, in a label, and in a comment of the server's script.
const composeWithRemarks = `# REMARK
services:
  chat:
    image: vllm/vllm-openai
    labels: {team: REMARK}
    entrypoint: [sh, -c]
    command:
      - |
        # REMARK
        vllm serve Qwen/Qwen3-8B --max-num-seqs 64
`

func TestBytesThatAreNotUTF8SurviveAnEditWhereTheyAreIgnored(t *testing.T) {
	const remarkIn1252 = "Gr\xf6\xdfe"
	editWith := func(remark string) string {
		deployment := readManifest(t, strings.ReplaceAll(composeWithRemarks, "REMARK", remark))
		edit, err := deployment.Edit([]Target{{Servers: 1, Changes: twoByFour[0].Changes[1:]}})
		expect.NoError(t, err)
		return string(edit.Text)
	}

	expect.Equal(t, "the edit", editWith(remarkIn1252), strings.ReplaceAll(editWith("REMARK"), "REMARK", remarkIn1252))
}

func TestAServersArgumentMustBeUTF8(t *testing.T) {
	text := strings.Replace(composeWithRemarks, "--max-num-seqs 64", "--served-model-name caf\xe9", 1)

	_, err := Read([]File{{Name: "compose.yaml", Text: []byte(text)}}, "")

	expect.Says(t, "the error", err, "compose.yaml:10*is not UTF-8")
}
