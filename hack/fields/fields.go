// Package fields lets a test visit all fields of a type, including those that are added later. Use it for code
// that compares, copies or classifies fields one by one. Start with Changes.
package fields

import (
	"fmt"
	"iter"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// Filled returns a value in which every field is set, and every slice and map has one element.
func Filled[T any]() T { return build[T](func(string) bool { return false }) }

// Changes yields the path of each innermost field, such as "Election.Preemption.Delay", with a value that
// differs from Filled only in that field. The keys of a map have the path of the map.
func Changes[T any]() iter.Seq2[string, T] {
	var paths []string
	build[T](func(path string) bool {
		if !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
		return false
	})
	return func(yield func(string, T) bool) {
		for _, path := range paths {
			if !yield(path, build[T](func(p string) bool { return p == path })) {
				return
			}
		}
	}
}

// Within reports whether a path is one of the listed fields, or inside one.
func Within(path string, listed ...string) bool {
	return slices.ContainsFunc(listed, func(field string) bool { return path == field || strings.HasPrefix(path, field+".") })
}

// CheckEqual fails unless equal compares exactly the fields that are not ignored. name is where equal is defined.
func CheckEqual[T any](t *testing.T, name string, equal func(a, b T) bool, ignored ...string) {
	t.Helper()
	if !equal(Filled[T](), Filled[T]()) {
		t.Fatalf("%s reports a difference between equal values", name)
	}
	// t.Helper has no effect inside a loop over an iterator.
	var problems []string
	for path, changed := range Changes[T]() {
		switch same, listed := equal(Filled[T](), changed), Within(path, ignored...); {
		case same && !listed:
			problems = append(problems, fmt.Sprintf("misses a change of %s: handle it there, or list it as ignored in this test", path))
		case !same && listed:
			problems = append(problems, fmt.Sprintf("depends on %s, which this test lists as ignored", path))
		}
	}
	for _, problem := range problems {
		t.Error(name, problem)
	}
}

// Constants returns the values of the string constants in dir whose declaration matches a pattern up to the equals sign.
func Constants(t *testing.T, dir, pattern string) (values []string) {
	t.Helper()
	declaration := regexp.MustCompile(`(?m)^(?:const |\t)` + pattern + ` *= "(.*?)"`)
	files, _ := filepath.Glob(filepath.Join(dir, "*.go")) // An invalid pattern finds no constant.
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range declaration.FindAllSubmatch(text, -1) {
			values = append(values, string(match[1]))
		}
	}
	if len(values) == 0 {
		t.Fatalf("no constant in %s matches %s", dir, pattern)
	}
	return values
}

func build[T any](changed func(path string) bool) (value T) {
	fill(reflect.ValueOf(&value).Elem(), "", changed)
	return value
}

func fill(v reflect.Value, path string, changed func(path string) bool) {
	if !v.CanSet() {
		panic(fmt.Sprintf("%s is not exported: add its struct to examples in hack/fields", path))
	}
	if pair, found := examples(v.Type()); found {
		example := pair[0]
		if changed(path) {
			example = pair[1]
		}
		v.Set(reflect.ValueOf(example).Convert(v.Type()))
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for field, content := range v.Fields() {
			fill(content, strings.TrimPrefix(path+"."+field.Name, "."), changed)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), path, changed)
	case reflect.Map:
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key, path, func(string) bool { return changed(path) })
		fill(element, path, changed)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, element)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), path, changed)
	case reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), path, changed)
		}
	default:
		panic(fmt.Sprintf("%s has the type %s: add it to examples in hack/fields", path, v.Type()))
	}
}

// examples returns the value for Filled and another one, if a type has no fields to visit.
func examples(t reflect.Type) (pair [2]any, found bool) {
	switch zero := reflect.Zero(t); {
	case t == reflect.TypeFor[netip.Addr]():
		return [2]any{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")}, true
	case t == reflect.TypeFor[netip.Prefix]():
		return [2]any{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("192.0.2.0/25")}, true
	case t == reflect.TypeFor[netip.AddrPort]():
		return [2]any{netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("192.0.2.1:2")}, true
	case t == reflect.TypeFor[time.Time]():
		return [2]any{time.Unix(1, 0), time.Unix(2, 0)}, true
	case t.Kind() == reflect.Bool:
		return [2]any{true, false}, true
	case t.Kind() == reflect.String:
		return [2]any{"a", "b"}, true
	default:
		return [2]any{1, 2}, zero.CanInt() || zero.CanUint() || zero.CanFloat()
	}
}
