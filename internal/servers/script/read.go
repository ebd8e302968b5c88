package script

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"mvdan.cc/sh/v3/syntax"

	"github.com/reprise-sim/reprise/internal/base/lazyregexp"
	"github.com/reprise-sim/reprise/internal/base/text/human"
	"github.com/reprise-sim/reprise/internal/base/text/usererr"
)

const (
	// MaxText limits a script in bytes, and with it the depth of the shell parser's recursion.
	MaxText = 1 << 17
	// maxWork limits the bytes that variables, loops and functions may expand to.
	maxWork = 1 << 22
	// maxDepth limits the nesting of shells and functions.
	maxDepth = 16
)

// Call is a simple command.
type Call struct {
	Words []Word // never empty
	// Variables holds the variables that have been given or assigned, exported or not. Do not modify it.
	Variables map[string][]Word
	// Exported holds the names that the script anywhere puts into an environment. Do not modify it.
	Exported map[string]bool
	// Repeated reports that the call is in a loop that may start it any number of times.
	Repeated bool
	// Launcher holds the words that start the shells around the call, such as "docker run IMAGE sh -c".
	Launcher []Word

	branchPath   []branchID // the branches that lead to it
	inBackground bool       // the script goes on without waiting for it
}

// Environment is what a script knows of its variables.
type Environment struct {
	Values map[string]Word
	// Open reports that further variables may be set, so that no default is certain.
	Open bool
}

// SyntaxError reports a text that is no shell script.
type SyntaxError struct {
	At  Span
	Err error // it may quote the text
}

func (e *SyntaxError) Error() string { return e.Message().Error() }

// Message returns the error as a statement and its remedy.
func (e *SyntaxError) Message() *usererr.Error {
	return usererr.New("the command is not valid shell syntax (%v)", e.Err).Remedy(SyntaxRemedy)
}

// SyntaxRemedy says what to do about a [SyntaxError].
const SyntaxRemedy = "Check that its quotes and brackets are closed."

const giveOnlyServer = "Give only the command that starts the server."

// CheckLength rejects a script that is longer than [MaxText].
func CheckLength(text string) error {
	if len(text) <= MaxText {
		return nil
	}
	return usererr.New("the script has %s bytes, more than the limit of %s",
		human.Count(float64(len(text))), human.Count(MaxText)).
		Remedy(giveOnlyServer)
}

// interpreter walks a script without executing it, tracks its variables, and collects its calls.
type interpreter struct {
	frame
	hasOpenEnv     bool
	hasUnknownArgs bool // the arguments of the outermost script are unknown
	variables      map[string][]Word
	functions      map[string]*shellFunction
	exportedNames  map[string]bool

	branchPath    []branchID
	numChoices    int
	inUnknownLoop bool
	inBackground  bool
	launcher      []Word

	calls     []Call
	workBytes int
	err       error
}

// frame is the script or the function that is being read.
type frame struct {
	text              Word
	arguments         []Word
	depth             int
	shadowedVariables map[string][]Word // the outer values of a function's local variables; nil if they had none
}

type shellFunction struct {
	text      Word
	body      *syntax.Stmt
	wasCalled bool
}

func newInterpreter(env Environment) *interpreter {
	r := &interpreter{
		hasOpenEnv:    env.Open,
		variables:     map[string][]Word{},
		functions:     map[string]*shellFunction{},
		exportedNames: map[string]bool{},
	}
	for name, value := range env.Values {
		r.variables[name] = []Word{value}
		r.exportedNames[name] = true
	}
	return r
}

// Read returns the calls of a script whose arguments are unknown. It includes the calls in functions that the script
// defines but never calls.
func Read(text string) ([]Call, error) {
	r := newInterpreter(Environment{})
	r.hasUnknownArgs = true
	source := Plain(text)
	for i := range source.origins {
		source.origins[i].pastePosition = int32(i + 1)
	}
	r.readScript(source, nil)

	for _, name := range slices.Sorted(maps.Keys(r.functions)) {
		if f := r.functions[name]; !f.wasCalled {
			r.withFrame(f.text, nil, func() { r.readStatement(f.body) })
		}
	}
	return r.calls, r.err
}

// Run returns the calls that a command line makes: the calls of its script if it is "sh -c",
// or else the command itself.
func Run(words []Word, env Environment) ([]Call, error) {
	r := newInterpreter(env)
	r.followCall(words)
	return r.calls, r.err
}

func (in *interpreter) chargeWork(bytes int) {
	in.workBytes += bytes
	if in.workBytes > maxWork && in.err == nil {
		in.err = usererr.New("the script's variables, loops and functions expand beyond the limit of %d MiB",
			maxWork>>20).
			Remedy(giveOnlyServer)
	}
}

// withFrame calls read in a new frame for a script or a function, and then restores the variables that were made local.
func (in *interpreter) withFrame(text Word, arguments []Word, read func()) {
	outer := in.frame
	in.frame = frame{text, arguments, outer.depth + 1, map[string][]Word{}}
	// Nesting that is too deep gets the same error as too much work.
	if in.depth > maxDepth {
		in.chargeWork(maxWork + 1)
	}
	if in.err == nil {
		read()
	}

	for name, items := range in.shadowedVariables {
		in.variables[name] = items
		if items == nil {
			delete(in.variables, name)
		}
	}
	in.frame = outer
}

func (in *interpreter) readScript(text Word, arguments []Word) {
	in.chargeWork(len(text.text))
	if err := CheckLength(text.text); err != nil {
		in.err = err
	}
	in.withFrame(text, arguments, func() {
		file, err := syntax.NewParser().Parse(strings.NewReader(maskInvalidBytes(text.text)), "")
		if err != nil {
			where, _ := errors.AsType[syntax.ParseError](err)
			offset := int(where.Pos.Offset())
			in.err = &SyntaxError{text.Slice(offset, offset+1).Used(), err}
			return
		}
		in.readStatements(file.Stmts)
	})
}

// maskInvalidBytes replaces each byte that is not UTF-8, and keeps all offsets. The parser refuses such bytes, but a shell
// does not, and a comment that was saved as Windows-1252 has them.
func maskInvalidBytes(text string) string {
	masked := []byte(text)
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)) {
			masked[i] = '_'
		}
	}
	return string(masked)
}

func (in *interpreter) readStatements(list []*syntax.Stmt) {
	for _, s := range list {
		in.readStatement(s)
	}
}

func (in *interpreter) readStatement(s *syntax.Stmt) {
	in.chargeWork(1)
	if s == nil || in.err != nil {
		return
	}
	if s.Background && !in.inBackground {
		in.inBackground = true
		defer func() { in.inBackground = false }()
	}

	switch c := s.Cmd.(type) {
	case *syntax.CallExpr:
		in.readSimpleCommand(c)
	case *syntax.DeclClause:
		in.declare(c)
	case *syntax.BinaryCmd:
		in.readBinary(c)
	case *syntax.Block:
		in.readStatements(c.Stmts)
	case *syntax.Subshell:
		in.withIsolatedVariables(func() { in.readStatements(c.Stmts) })
	case *syntax.TimeClause:
		in.readStatement(c.Stmt)
	case *syntax.IfClause:
		in.readIf(c)
	case *syntax.CaseClause:
		in.readCase(c)
	case *syntax.WhileClause:
		in.readLoopOnce(c.Cond, c.Do)
	case *syntax.ForClause:
		in.readFor(c)
	case *syntax.ArithmCmd, *syntax.LetClause:
		in.forgetAssigned(c)
	case *syntax.FuncDecl:
		in.functions[c.Name.Value] = &shellFunction{text: in.text, body: c.Body}
	}
}

// declare carries out the assignments of export, local and the like. A local variable ends with its function.
func (in *interpreter) declare(c *syntax.DeclClause) {
	for _, a := range c.Args {
		if c.Variant.Value == "local" && a.Name != nil {
			if _, already := in.shadowedVariables[a.Name.Value]; !already {
				in.shadowedVariables[a.Name.Value] = in.variables[a.Name.Value]
			}
		}
		if c.Variant.Value == "export" && a.Name != nil {
			in.exportedNames[a.Name.Value] = true
		}
		in.assign(a)
	}
}

// copyVariables counts the copy against maxWork.
func (in *interpreter) copyVariables() map[string][]Word {
	in.chargeWork(len(in.variables))
	return maps.Clone(in.variables)
}

// withIsolatedVariables calls read, and then undoes its assignments, as a subshell does.
func (in *interpreter) withIsolatedVariables(read func()) {
	outer := in.copyVariables()
	read()
	in.variables = outer
}

var commentStart = lazyregexp.New(`\s#`)

func (in *interpreter) readSimpleCommand(c *syntax.CallExpr) {
	// In a shell, a comment ends a command even if the comment ends with a backslash. The parser continues the command
	// there, so split it.
	for i := 1; i < len(c.Args); i++ {
		if commentStart.MatchString(in.text.Slice(int(c.Args[i-1].End().Offset()), int(c.Args[i].Pos().Offset())).text) {
			in.readSimpleCommand(&syntax.CallExpr{Assigns: c.Assigns, Args: c.Args[:i]})
			in.readSimpleCommand(&syntax.CallExpr{Args: c.Args[i:]})
			return
		}
	}

	words := in.expandWords(c.Args)
	run := func() {
		for _, a := range c.Assigns {
			in.assign(a)
			if len(words) > 0 && a.Name != nil {
				in.exportedNames[a.Name.Value] = true
			}
		}
		in.followCall(words)
	}

	// Assignments before a command hold only for that command.
	if len(words) > 0 && len(c.Assigns) > 0 {
		in.withIsolatedVariables(run)
	} else {
		run()
	}
}

// followCall interprets a built-in, a function or an inline script, and records any other command as a [Call].
func (in *interpreter) followCall(words []Word) {
	if len(words) == 0 || in.followBuiltIn(words[0].text, words[1:]) {
		return
	}
	if f, ok := in.functions[words[0].text]; ok {
		f.wasCalled = true
		in.withFrame(f.text, words[1:], func() { in.readStatement(f.body) })
		return
	}

	for name := range Assignments(words) {
		in.exportedNames[name] = true
	}
	scriptIndex := InlineScriptIndex(words)
	if scriptIndex < 0 {
		in.calls = append(in.calls, Call{
			Words: words, Variables: in.copyVariables(), Exported: in.exportedNames, Repeated: in.inUnknownLoop,
			Launcher: in.launcher, branchPath: slices.Clone(in.branchPath), inBackground: in.inBackground,
		})
		return
	}

	// The command starts a shell, so follow its script with the variables that the launcher sets.
	outer := in.launcher
	in.launcher = slices.Concat(outer, words[:scriptIndex])
	in.withIsolatedVariables(func() {
		maps.Copy(in.variables, Assignments(words[:scriptIndex]))
		in.readScript(words[scriptIndex], words[min(scriptIndex+2, len(words)):]) // the word after the script is its $0
	})
	in.launcher = outer
}

var assignment = lazyregexp.New(`^(?:-e|--env=)?([A-Za-z_]\w*)=`)

// Assignments returns the variables that the words of a launcher set, such as env or docker run.
func Assignments(words []Word) map[string][]Word {
	variables := map[string][]Word{}
	for _, w := range words {
		if m := assignment.FindStringSubmatch(w.text); m != nil {
			variables[m[1]] = []Word{w.Slice(len(m[0]), len(w.text))}
		}
	}
	return variables
}

// followBuiltIn interprets the shell's built-in commands that affect which calls are found.
// It returns false for any other command.
func (in *interpreter) followBuiltIn(name string, arguments []Word) bool {
	switch name {
	case "echo", "printf", ":": // their words only look like commands
	case "eval":
		in.readScript(joinSpaced(arguments), in.arguments)
	case "set":
		if len(arguments) > 0 && arguments[0].text == "--" {
			in.arguments = arguments[1:]
		}
	case "shift":
		n, err := strconv.Atoi(Join(arguments...).text)
		if err != nil || n < 0 {
			n = 1
		}
		in.arguments = in.arguments[min(n, len(in.arguments)):]
	case "unset":
		for _, w := range arguments {
			delete(in.variables, w.text)
		}
	case "read":
		for _, w := range arguments {
			in.variables[w.text] = []Word{Unknown(w.text)}
		}
	default:
		return false
	}
	return true
}

var (
	shells       = []string{"sh", "bash", "dash", "ash", "zsh"}
	shortOptions = lazyregexp.New(`^[-+][A-Za-z]+$`)
)

const entryPoint = "--entrypoint"

// InlineScriptIndex returns the index of the word that holds a shell's script, or -1. It knows the forms "sh -c SCRIPT"
// and "--entrypoint sh … IMAGE -c SCRIPT", with any words around them.
func InlineScriptIndex(words []Word) int {
	shellIndex := slices.IndexFunc(words, func(w Word) bool {
		return slices.Contains(shells, path.Base(strings.TrimPrefix(w.text, entryPoint+"=")))
	})
	isEntryPoint := shellIndex > 0 &&
		(words[shellIndex-1].text == entryPoint || strings.HasPrefix(words[shellIndex].text, entryPoint))

	// The script is the first word after -c that is no option.
	hasDashC := false
	for i := shellIndex + 1; shellIndex >= 0 && i < len(words); i++ {
		switch text := words[i].text; {
		case shortOptions.MatchString(text):
			hasDashC = hasDashC || strings.Contains(text, "c")
			i += strings.Count(strings.ToLower(text), "o") // as in -o pipefail
		case strings.HasPrefix(text, "--"):
		case hasDashC:
			return i
		case isEntryPoint: // the image and the values of docker's options come before the shell's options
		default:
			return -1
		}
	}
	return -1
}
