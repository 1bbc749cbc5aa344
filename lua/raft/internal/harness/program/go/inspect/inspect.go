// SPDX-License-Identifier: MIT

// Inspect lists what would make runs of the given Go files differ: goroutines,
// the real clock, and chance that does not come from the seed.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strconv"
)

// advice says what to use in place of a function of a package, if anything.
func advice(path, name string) string {
	switch path {
	case "time":
		switch name {
		case "Now", "Since", "Until":
			return "reads the real clock: use node.Now"
		case "Sleep", "After", "AfterFunc", "Tick", "NewTimer", "NewTicker":
			return "waits in real time: use node.After"
		}
	case "math/rand", "math/rand/v2", "crypto/rand":
		switch name {
		case "Rand", "Source", "New", "NewSource", "NewPCG", "Zipf", "NewZipf":
		default:
			return "does not follow the seed of the run: use node.Rand"
		}
	}
	return ""
}

func main() {
	files, code := token.NewFileSet(), 0
	complain := func(node ast.Node, text string) {
		at := files.Position(node.Pos())
		fmt.Printf("%s:%d: %s\n", filepath.Base(at.Filename), at.Line, text)
		code = 1
	}
	for _, name := range os.Args[1:] {
		file, err := parser.ParseFile(files, name, nil, 0)
		if err != nil || file.Name.Name == "luaraft" {
			continue // the compiler has accepted it, or it is the adapter
		}
		imports := map[string]string{}
		for _, spec := range file.Imports {
			path, _ := strconv.Unquote(spec.Path.Value)
			if spec.Name != nil {
				imports[spec.Name.Name] = path
			} else if path == "math/rand/v2" {
				imports["rand"] = path
			} else {
				imports[filepath.Base(path)] = path
			}
		}
		ast.Inspect(file, func(node ast.Node) bool {
			switch node := node.(type) {
			case *ast.GoStmt:
				complain(node, "a goroutine runs in another order each time: call the function, or use node.After")
			case *ast.SelectorExpr:
				// A variable that hides a package has an Obj.
				if from, ok := node.X.(*ast.Ident); ok && from.Obj == nil {
					if text := advice(imports[from.Name], node.Sel.Name); text != "" {
						complain(node, from.Name+"."+node.Sel.Name+" "+text)
					}
				}
			}
			return true
		})
	}
	os.Exit(code)
}
