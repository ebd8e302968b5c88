package template

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// rewriter parses a tag with the engine's grammar and inserts the checks of [budget.define]. It
// panics on a syntax error; [Compile] recovers.
type rewriter struct {
	tokens []string
	depth  int
	blocks []string // the filters of open filter blocks
}

var lexer = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)` + quoted + `|\d+(?:\.\d+(?:[eE][-+]?\d+)?)?|\w+|\*\*|//|[=!<>]=|\S`)
})

func (r *rewriter) start(body string) {
	const most = 10_000 // each chained operator becomes a nested call
	r.tokens = lexer().FindAllString(body, most+1)
	if len(r.tokens) > most {
		panic(fmt.Sprintf("a tag has more than %d tokens", most))
	}
	if i := slices.IndexFunc(r.tokens, reserved); i >= 0 {
		panic(r.tokens[i] + " is a reserved name")
	}
}

// peek returns the token i places ahead, or "" past the end of the tag.
func (r *rewriter) peek(i int) string {
	if i >= len(r.tokens) {
		return ""
	}
	return r.tokens[i]
}

func (r *rewriter) next() string {
	token := r.peek(0)
	r.tokens = r.tokens[min(1, len(r.tokens)):]
	return token
}

func (r *rewriter) accept(token string) bool { return r.peek(0) == token && r.next() == token }

func (r *rewriter) expect(token string) string {
	if !r.accept(token) {
		r.unexpected()
	}
	return token
}

func (r *rewriter) unexpected() {
	if len(r.tokens) == 0 {
		panic("unexpected end of the tag")
	}
	panic(fmt.Sprintf("unexpected %q", r.peek(0)))
}

// until copies the tokens before end.
func (r *rewriter) until(end string) (code string) {
	for len(r.tokens) > 0 && r.peek(0) != end {
		code += r.next() + " "
	}
	return code
}

// list reads items separated by commas, and the closing bracket.
func (r *rewriter) list(end string, item func() string) string {
	var items []string
	for !r.accept(end) {
		items = append(items, item())
		if r.peek(0) != end {
			r.expect(",")
		}
	}
	return strings.Join(items, ",")
}

// apply returns code that calls a budget function.
func apply(function string, arguments ...string) string {
	return "reprise_" + function + "(" + strings.Join(arguments, ",") + ")"
}

// constant reports whether code is a single string or number.
func constant(code string) bool {
	return strings.ContainsAny(code[:1], `'"0123456789`) && lexer().FindString(code) == code
}

// inspected wraps an operand that the engine may compare or print recursively.
func inspected(code string) string {
	if constant(code) {
		return code
	}
	return apply("inspect", code)
}

func (r *rewriter) expression() string {
	r.depth++
	if r.depth > maxDepth {
		panic(fmt.Sprintf("an expression is nested deeper than %d levels", maxDepth))
	}
	code := r.binary(0)
	if r.accept("if") {
		code += " if " + r.binary(0)
		if r.accept("else") {
			code += " else " + r.expression()
		}
	}
	r.depth--
	return code
}

// levels lists the binary operators by increasing precedence. "not" starts "not in".
var levels = [][]string{{"or", "and"}, {"==", "!=", "<", ">", "<=", ">=", "in", "not", "is"}, {"~"}, {"+", "-"}, {"*", "/", "//", "%"}, {"**"}}

func (r *rewriter) binary(level int) string {
	switch {
	case level == len(levels):
		return r.postfix()
	case level == 1 && r.accept("not"):
		return "not " + r.binary(level)
	}
	code := r.binary(level + 1)
	for slices.Contains(levels[level], r.peek(0)) {
		switch operator := r.next(); operator {
		case "is":
			code = r.test(code)
		case "not":
			r.expect("in")
			code = operation(code, "not in", r.binary(level+1))
		default:
			code = operation(code, operator, r.binary(level+1))
		}
	}
	return code
}

func operation(left, operator, right string) string {
	switch operator {
	case "+":
		return sum(left, right)
	case "~":
		return apply("concat", left, right)
	case "*":
		return apply("multiply", left, right)
	case "in", "not in":
		return apply("contains", left, right) + " == " + strconv.FormatBool(operator == "in")
	case "or", "and":
	case "==", "!=": // either operand bounds the work
		if !constant(left) {
			right = inspected(right)
		}
	default:
		left, right = inspected(left), inspected(right)
	}
	return left + " " + operator + " " + right
}

// markup ends the code of a string that is marked safe.
const markup = "|safe"

// sum escapes a string that is added to a safe one, as Jinja2's Markup does.
func sum(left, right string) string {
	switch l, r := strings.HasSuffix(left, markup), strings.HasSuffix(right, markup); {
	case !l && !r:
		return apply("add", left, right)
	case !l:
		left = filtered(left, "escape", "")
	case !r:
		right = filtered(right, "escape", "")
	}
	return apply("add", left, right) + markup
}

// test reads what follows "is".
func (r *rewriter) test(operand string) string {
	is := " is "
	if r.accept("not") {
		is = " is not "
	}
	name := r.next()
	if r.accept("(") {
		return inspected(operand) + is + name + "(" + r.list(")", func() string { return inspected(r.expression()) }) + ")"
	}
	if name == "upper" || name == "lower" {
		operand = inspected(operand)
	}
	return operand + is + name
}

func (r *rewriter) postfix() string {
	if sign := r.peek(0); r.accept("-") || r.accept("+") {
		return sign + r.postfix()
	}
	for code := r.atom(); ; {
		switch {
		case r.accept("."):
			code = r.member(code)
		case r.accept("["):
			code = r.subscript(code)
		case r.accept("("):
			code = apply("call", code, r.arguments())
		case r.accept("|"):
			code = r.filter(code)
		default:
			return code
		}
	}
}

func (r *rewriter) member(object string) string {
	name := r.next()
	switch {
	case !r.accept("("):
		return object + "." + name
	case name == "items": // the engine would prefer a member "items", which JSON schemas have
		return filtered(object, name, r.arguments())
	}
	return apply("method", apply("keep", object)+"."+name, apply("kept"), r.arguments())
}

func (r *rewriter) subscript(object string) string {
	bounds := []string{"none", "none", "none"}
	for i := range bounds {
		if r.peek(0) != ":" && r.peek(0) != "]" {
			bounds[i] = r.expression()
		}
		if i == 0 && r.accept("]") {
			return apply("indexed", object) + "[" + inspected(bounds[0]) + "]"
		}
		r.accept(":")
	}
	r.expect("]")
	return apply("slice", object, strings.Join(bounds, ","))
}

func (r *rewriter) filter(operand string) string {
	name, arguments := r.next(), ""
	if r.accept("(") {
		arguments = r.arguments()
	}
	return filtered(operand, name, arguments)
}

func filtered(operand, name, arguments string) string {
	if name == "safe" {
		return operand + markup
	}
	return apply("filter", strconv.Quote(name), filterPrefix+name, operand, arguments)
}

func (r *rewriter) arguments() string {
	return r.list(")", func() string {
		if r.peek(1) == "=" {
			return r.next() + r.next() + r.expression()
		}
		return r.expression()
	})
}

func (r *rewriter) atom() string {
	switch {
	case r.accept("["):
		return apply("made", "["+r.list("]", r.expression)+"]")
	case r.accept("{"):
		return apply("made", "{"+r.list("}", func() string { return inspected(r.expression()) + r.expect(":") + r.expression() })+"}")
	case r.accept("("):
		if r.accept(")") {
			return apply("made", "[]")
		}
		first := r.expression()
		if r.accept(")") {
			return "(" + first + ")"
		}
		return apply("made", "["+first+r.expect(",")+r.list(")", r.expression)+"]")
	case isString(r.peek(0)):
		text := ""
		for isString(r.peek(0)) { // adjacent literals are concatenated, as in Python
			text += unquote(r.next())
		}
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(text) + `"`
	case !strings.ContainsFunc(r.peek(0), isWord):
		r.unexpected()
	}
	return r.next()
}

func isWord(c rune) bool {
	return c == '_' || c <= unicode.MaxASCII && unicode.In(c, unicode.Letter, unicode.Digit)
}

func isString(token string) bool { return len(token) > 1 && (token[0] == '"' || token[0] == '\'') }

// unquote reads a string with Python's escapes, of which the engine knows only a few.
func unquote(token string) string {
	var b strings.Builder
	for text := token[1 : len(token)-1]; text != ""; {
		if strings.HasPrefix(text, `\'`) || strings.HasPrefix(text, `\"`) {
			text = text[1:]
		}
		c, _, rest, err := strconv.UnquoteChar(text, 0)
		if err != nil { // keep unknown escapes
			c, rest = '\\', text[1:]
		}
		b.WriteRune(c)
		text = rest
	}
	return b.String()
}
