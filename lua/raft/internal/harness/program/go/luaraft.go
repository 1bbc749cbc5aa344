// SPDX-License-Identifier: MIT

// Package luaraft runs a protocol in luaraft's simulator.
//
//	type Ping struct{ Round int }
//
//	func main() {
//		luaraft.Run(func(node *luaraft.Node) {
//			luaraft.On(node, func(m Ping, from int) { node.Log("got %v", m) })
//			for _, peer := range node.Peers {
//				node.Send(peer, Ping{Round: 1})
//			}
//		})
//	}
//
// Messages, stored values and the state are copied as JSON. What the program
// prints to os.Stdout goes to stderr, since stdout carries the messages.
package luaraft

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	unavailable = 11    // Maelstrom's code for a request that had no effect
	turnLines   = 50000 // more outputs in one turn are an endless loop
)

var services = map[string]bool{"lin-kv": true, "seq-kv": true, "lww-kv": true, "lin-tso": true}

var stdout = os.Stdout

func init() { os.Stdout = os.Stderr }

// A Value is any JSON value, such as the command ["set", "x", 1]. It cannot be
// changed, and can be compared with ==. The zero Value is null.
type Value struct{ text string }

// ValueOf returns the Value of a string, a number or other data.
func ValueOf(data any) (v Value) {
	decode(encode(data), &v)
	return v
}

// At returns an item of a list, from 0. It is null if there is none.
func (v Value) At(i int) Value {
	var items []Value
	v.Decode(&items)
	if i >= len(items) {
		return Value{}
	}
	return items[i]
}

// Text returns the string that v is, or "" for null.
func (v Value) Text() (text string) {
	v.Decode(&text)
	return text
}

// Int returns the integer that v is, or 0 for null.
func (v Value) Int() (number int) {
	v.Decode(&number)
	return number
}

// Decode copies v into the variable that target points to.
func (v Value) Decode(target any) { decode([]byte(v.String()), target) }

// String returns v as JSON.
func (v Value) String() string {
	if v.text == "" {
		return "null"
	}
	return v.text
}

// MarshalJSON implements json.Marshaler.
func (v Value) MarshalJSON() ([]byte, error) { return []byte(v.String()), nil }

// UnmarshalJSON implements json.Unmarshaler.
func (v *Value) UnmarshalJSON(text []byte) error {
	// Equal values must have equal texts, whatever their escapes and the order
	// of their keys. Most texts have neither.
	if bytes.ContainsAny(text, "{\\<>&\u2028\u2029") {
		var plain any
		decoder := json.NewDecoder(bytes.NewReader(text))
		decoder.UseNumber()
		if err := decoder.Decode(&plain); err != nil {
			return err
		}
		text = encode(plain)
	}
	v.text = string(text)
	if v.text == "null" {
		v.text = ""
	}
	return nil
}

// A Request is a command or a query of a client.
type Request struct {
	Command Value
	IsQuery bool `json:"is_query"`
	// Client and Sequence identify a command, if the scenario has
	// exactly_once. Otherwise, and for queries, they are 0.
	Client, Sequence int

	sender   string
	number   int
	answered bool
}

// A Node is one member, from its start to its crash.
type Node struct {
	ID    int        // from 1
	Peers []int      // the other members
	Rand  *rand.Rand // depends only on the seed of the run

	names     []string // of the members, by ID-1
	options   Value
	stored    map[string]string
	now       time.Duration
	handlers  map[string]func(body []byte, from int)
	onRequest func(*Request)
	timers    map[string]func()
	calls     map[int]func(answer []byte) // to services, by msg_id
	lastCall  int
	state     reflect.Value
	shown     map[string]shown // the state as the simulator knows it
	out       bytes.Buffer
	lines     int  // in this turn
	synced    bool // whether nothing was stored since the last Sync
}

// On calls handler for each message of the struct type M. The checks know a
// type such as VoteResult by the name "vote_result".
func On[M any](n *Node, handler func(message M, from int)) {
	n.handlers[nameOf(reflect.TypeOf((*M)(nil)).Elem())] = func(body []byte, from int) {
		var message M
		decode(body, &message)
		handler(message, from)
	}
}

// OnRequest calls handler for each request of a client.
func (n *Node) OnRequest(handler func(*Request)) { n.onRequest = handler }

// Show lets the checks read the struct that state points to, after each turn.
func (n *Node) Show(state any) {
	value := reflect.ValueOf(state)
	if value.Kind() != reflect.Pointer || value.Elem().Kind() != reflect.Struct {
		fail("expected a pointer to a struct, got %T", state)
	}
	checkType(value.Type(), "the state")
	n.state = value.Elem()
}

// Options copies the scenario's program_options into the struct that target
// points to.
func (n *Node) Options(target any) { n.options.Decode(target) }

// Send sends a copy of a struct. It may be lost, late or duplicated.
func (n *Node) Send(to int, message any) {
	body := fmt.Sprintf(`{"type":"%s"`, nameOf(reflect.TypeOf(message)))
	// Checks read messages, so omitempty must not hide a 0 or a false.
	eachField(reflect.Indirect(reflect.ValueOf(message)), func(name string, value reflect.Value, _ bool) {
		if name == "type" {
			fail("%T has a field \"type\", which is reserved: rename it", message)
		}
		body += fmt.Sprintf(",%s:%s", encode(name), encodeField(value))
	})
	n.write(n.member(to), "%s}", body)
}

// Call sends a request to one of Maelstrom's services. The body is a map or a
// struct with a "type". A later turn calls handler with the answer, decoded into
// a type such as struct{ Code, Value int }.
func Call[A any](n *Node, service string, body any, handler func(answer A)) {
	if !services[service] {
		fail("expected lin-kv, seq-kv, lww-kv or lin-tso, got %q", service)
	}
	var fields map[string]Value
	decode(encode(body), &fields)
	if fields["type"].Text() == "" {
		fail(`expected a request with a "type", got %.80s`, encode(body))
	}
	n.lastCall++
	fields["msg_id"] = ValueOf(n.lastCall)
	n.calls[n.lastCall] = func(text []byte) {
		var answer A
		decode(text, &answer)
		handler(answer)
	}
	n.write(service, "%s", encode(fields))
}

// After calls handler once, after a delay. It replaces the timer of that name.
func (n *Node) After(name string, delay time.Duration, handler func()) {
	if delay != 0 && delay < time.Microsecond {
		fail("expected a delay such as 50*time.Millisecond, got %v", delay)
	}
	n.timers[name] = handler
	n.write("sim", `{"type":"timer","name":%s,"after":%d}`, encode(name), delay.Microseconds())
}

// Cancel ends the timer of that name, if there is one.
func (n *Node) Cancel(name string) {
	delete(n.timers, name)
	n.write("sim", `{"type":"timer","name":%s}`, encode(name))
}

// Between returns a random time from least to most.
func (n *Node) Between(least, most time.Duration) time.Duration {
	return least + time.Duration(n.Rand.Int63n(int64(most-least)+1))
}

// Now returns the member's clock, which may drift.
func (n *Node) Now() time.Duration { return n.now }

// Store writes a copy of a value. It is durable after Sync.
func (n *Node) Store(key string, value any) {
	checkType(reflect.TypeOf(value), "the value")
	n.synced = false
	// As a string, since the simulator would turn an empty map into a list.
	n.write("sim", `{"type":"store","key":%s,"value":%s}`, encode(key), encode(string(encode(value))))
}

// Delete removes a key from the disk. That is durable after Sync.
func (n *Node) Delete(key string) {
	n.synced = false
	n.write("sim", `{"type":"store","key":%s}`, encode(key))
}

// Sync acts like a blocking fsync: later outputs, and all inputs, wait until
// the earlier writes are durable.
func (n *Node) Sync() {
	if !n.synced {
		n.synced = true
		n.write("sim", `{"type":"sync"}`)
	}
}

// Load copies what the disk had under a key, when this member started, into
// the variable that target points to. It reports whether there was a value.
func (n *Node) Load(key string, target any) bool {
	text, found := n.stored[key]
	if found {
		decode([]byte(text), target)
	}
	return found
}

// Reply answers a client, in the turn of its request or in a later one.
func (n *Node) Reply(request *Request, result any) {
	n.answer(request, fmt.Sprintf(`"type":"request_ok","value":%s`, encode(result)))
}

// Refuse promises that a request had no effect and never will. The client tries
// the leader, or any member if that is 0.
func (n *Node) Refuse(request *Request, leader int) {
	fields := fmt.Sprintf(`"type":"error","code":%d`, unavailable)
	if leader != 0 {
		fields += fmt.Sprintf(`,"leader":"%s"`, n.member(leader))
	}
	n.answer(request, fields)
}

// Fail answers a client with one of Maelstrom's errors. The code says whether
// the request may have had an effect.
func (n *Node) Fail(request *Request, code int, text string) {
	n.answer(request, fmt.Sprintf(`"type":"error","code":%d,"text":%s,"final":true`, code, encode(text)))
}

// Log adds a line to the trace of the run.
func (n *Node) Log(format string, args ...any) {
	n.write("sim", `{"type":"log","text":%s}`, encode(fmt.Sprintf(format, args...)))
}

func (n *Node) answer(request *Request, fields string) {
	if request == nil || request.answered {
		fail("expected a request that has no answer yet")
	}
	request.answered = true
	n.write(request.sender, `{%s,"in_reply_to":%d}`, fields, request.number)
}

func (n *Node) member(id int) string {
	if id < 1 || id > len(n.names) {
		fail("expected a member, 1 to %d, got %d", len(n.names), id)
	}
	return n.names[id-1]
}

func (n *Node) write(to, format string, args ...any) {
	if n.lines++; n.lines > turnLines {
		fail("more than %d outputs in one turn: a loop without end?", turnLines)
	}
	fmt.Fprintf(&n.out, `{"src":"%s","dest":"%s","body":`, n.names[n.ID-1], to)
	fmt.Fprintf(&n.out, format, args...)
	n.out.WriteString("}\n")
}

// An input is a line from the simulator. Only the first has the last three
// fields.
type input struct {
	Src, Dest string
	Body      json.RawMessage
	Now       int64
	Seed      int64
	Stored    [][2]string
	Options   Value
}

// Run calls start, which sets up handlers and timers. It then calls those, one
// at a time, until the member ends.
func Run(start func(*Node)) {
	runtime.GOMAXPROCS(1) // turns are sequential, and idle threads would spin
	var turn atomic.Int64 // odd during a turn
	go watch(&turn)
	defer reportPanic()
	var n *Node
	for inputs := json.NewDecoder(os.Stdin); ; {
		var in input
		if inputs.Decode(&in) != nil {
			return
		}
		turn.Add(1)
		if n == nil {
			n = newNode(in)
			start(n)
		} else {
			n.take(in)
		}
		n.endTurn()
		turn.Add(1)
	}
}

func newNode(in input) *Node {
	var body struct {
		Names  []string `json:"node_ids"`
		Number int      `json:"msg_id"`
	}
	decode(in.Body, &body)
	n := &Node{
		Rand:     rand.New(rand.NewSource(in.Seed)),
		names:    body.Names,
		options:  in.Options,
		stored:   map[string]string{},
		now:      time.Duration(in.Now) * time.Microsecond,
		handlers: map[string]func([]byte, int){},
		timers:   map[string]func(){},
		calls:    map[int]func([]byte){},
		shown:    map[string]shown{},
	}
	n.ID = n.idOf(in.Dest)
	for i, name := range n.names {
		if name != in.Dest {
			n.Peers = append(n.Peers, i+1)
		}
	}
	for _, pair := range in.Stored {
		n.stored[pair[0]] = pair[1]
	}
	n.write("c0", `{"type":"init_ok","in_reply_to":%d,"turns":true,"commands":true}`, body.Number)
	return n
}

// idOf returns the position of a name, since names may count from n0 or n1.
func (n *Node) idOf(name string) int {
	for i, one := range n.names {
		if one == name {
			return i + 1
		}
	}
	return 0
}

func (n *Node) take(in input) {
	var head struct {
		Type   string `json:"type"`
		Name   Value  `json:"name"`
		Number Value  `json:"msg_id"`
		Call   Value  `json:"in_reply_to"`
	}
	decode(in.Body, &head)
	n.now = time.Duration(in.Now) * time.Microsecond
	switch {
	case in.Src == "sim":
		if handler := n.timers[head.Name.Text()]; handler != nil {
			handler()
		}
	case services[in.Src]:
		n.calls[head.Call.Int()](in.Body)
		delete(n.calls, head.Call.Int())
	case in.Src[0] == 'c':
		if n.onRequest == nil {
			fail("expected a handler for requests: call node.OnRequest")
		}
		request := &Request{sender: in.Src, number: head.Number.Int()}
		decode(in.Body, request)
		n.onRequest(request)
	case n.handlers[head.Type] == nil:
		fail("expected a handler for the message %q: call luaraft.On", head.Type)
	default:
		n.handlers[head.Type](in.Body, n.idOf(in.Src))
	}
}

func (n *Node) endTurn() {
	if n.state.IsValid() {
		eachField(n.state, n.show)
	}
	n.write("sim", `{"type":"done"}`)
	n.out.WriteTo(stdout)
	n.lines = 0
}

// shown is a field of the state as JSON. If it is a list, ends has the position
// after each item.
type shown struct {
	text []byte
	ends []int
}

// show sends a field of the state if it has changed; of a list, only the end
// that has. It compares JSON, so it also notices changes through another slice.
func (n *Node) show(name string, value reflect.Value, omitEmpty bool) {
	text, old := []byte("null"), n.shown[name]
	if !omitEmpty || !value.IsZero() {
		text = encodeField(value)
	}
	if bytes.Equal(text, old.text) {
		return
	}
	if text[0] != '[' {
		n.shown[name] = shown{text: text}
		n.write("sim", `{"type":"state","name":%s,"value":%s}`, encode(name), text)
		return
	}
	keep, at := 0, 0 // at: the bracket or comma before the first changed item
	for _, end := range old.ends {
		if end >= len(text) || !bytes.Equal(text[at:end], old.text[at:end]) || text[end] != ',' && text[end] != ']' {
			break
		}
		keep, at = keep+1, end
	}
	rest := []byte("[]")
	if text[at] != ']' {
		rest = append(rest[:1], text[at+1:]...)
	}
	var items []json.RawMessage
	decode(rest, &items)
	ends := old.ends[:keep]
	for _, item := range items {
		at += 1 + len(item)
		ends = append(ends, at)
	}
	n.shown[name] = shown{text, ends}
	if keep == 0 {
		n.write("sim", `{"type":"state","name":%s,"value":%s}`, encode(name), rest)
	} else {
		n.write("sim", `{"type":"state","name":%s,"keep":%d,"value":%s}`, encode(name), keep, rest)
	}
}

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}

func decode(text []byte, target any) {
	if err := json.Unmarshal(text, target); err != nil {
		fail("%v: %.80s", err, text)
	}
}

// encodeField writes a nil slice as an empty list, where JSON would have null.
func encodeField(value reflect.Value) []byte {
	if value.Kind() == reflect.Slice && value.IsNil() {
		value = reflect.MakeSlice(value.Type(), 0, 0)
	}
	return encode(value.Interface())
}

func eachField(of reflect.Value, visit func(name string, value reflect.Value, omitEmpty bool)) {
	for i := 0; i < of.NumField(); i++ {
		field := of.Type().Field(i)
		name, options, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" && field.Anonymous && field.Type.Kind() == reflect.Struct {
			eachField(of.Field(i), visit)
		} else if name == "" {
			visit(field.Name, of.Field(i), options == "omitempty")
		} else if name != "-" {
			visit(name, of.Field(i), options == "omitempty")
		}
	}
}

// nameOf checks the type of a message, and returns its name in snake case.
func nameOf(t reflect.Type) string {
	if t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t == nil || t.Kind() != reflect.Struct || t.Name() == "" {
		fail("expected a named struct as a message, got %v", t)
	}
	checkType(t, t.Name())
	var name []rune
	for i, letter := range t.Name() {
		if i > 0 && unicode.IsUpper(letter) {
			name = append(name, '_')
		}
		name = append(name, unicode.ToLower(letter))
	}
	return string(name)
}

var checked = map[reflect.Type]bool{}

// checkType fails if JSON would silently lose or change a part of a type.
func checkType(t reflect.Type, place string) {
	if t == nil || checked[t] || t.Implements(reflect.TypeOf((*json.Marshaler)(nil)).Elem()) {
		return
	}
	checked[t] = true
	switch t.Kind() {
	case reflect.Interface:
		fail("%s holds an interface, in which JSON turns an int into a float64: use luaraft.Value or a concrete type", place)
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		checkType(t.Elem(), place)
	case reflect.Struct:
		for i := 0; i < t.NumField(); i++ {
			field := t.Field(i)
			if field.Tag.Get("json") == "-" {
				continue
			}
			place := t.Name() + "." + field.Name
			if !field.IsExported() && !(field.Anonymous && field.Type.Kind() == reflect.Struct) {
				fail("%s is not exported, so JSON would drop it: begin it with a capital letter", place)
			}
			checkType(field.Type, place)
		}
	}
}

func fail(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

func reportPanic() {
	if problem := recover(); problem != nil {
		stack := make([]uintptr, 64)
		report(stack[:runtime.Callers(0, stack)], fmt.Sprint("panic: ", problem))
		os.Exit(2)
	}
}

// report prints the user's part of a stack, if it has one. luaraft quotes the
// last line, so that one names the place too.
func report(stack []uintptr, text string) {
	_, own, _, _ := runtime.Caller(0)
	module := "main"
	if info, ok := debug.ReadBuildInfo(); ok {
		module = info.Main.Path
	}
	trace, place := "", ""
	for frames, more := runtime.CallersFrames(stack), true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		isUsers := strings.HasPrefix(frame.Function, "main.") || strings.HasPrefix(frame.Function, module+"/")
		if isUsers && frame.File != own && frame.Function != "main.main" {
			at := fmt.Sprintf("%s:%d: ", filepath.Base(frame.File), frame.Line)
			trace = at + "in " + frame.Function + "\n" + trace
			if place == "" {
				place = at
			}
		}
	}
	if place != "" || strings.HasPrefix(text, "panic") {
		fmt.Fprintln(os.Stderr, trace+place+text)
	}
}

// watch says where a turn is that does not end. The simulator ends the run
// later, and shows these lines. A turn that fills the memory cannot wait so
// long.
func watch(turn *atomic.Int64) {
	var last int64
	ticks := 0
	for range time.Tick(100 * time.Millisecond) {
		if now := turn.Load(); now != last || now%2 == 0 {
			last, ticks = now, 0
			continue
		}
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		if memory.StackInuse > 16<<20 || memory.HeapInuse > 1<<30 {
			reportAll("this turn fills the memory: a recursion or a loop without end?")
			os.Exit(2)
		}
		if ticks++; ticks == 30 {
			reportAll("this turn loops or waits here; nothing else runs until it returns")
		}
	}
}

func reportAll(text string) {
	records := make([]runtime.StackRecord, runtime.NumGoroutine()+8)
	if count, ok := runtime.GoroutineProfile(records); ok {
		for i := range records[:count] {
			report(records[i].Stack(), text)
		}
	}
}
