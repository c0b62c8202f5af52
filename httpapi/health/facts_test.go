package health

import (
	"reflect"
	"slices"
	"testing"

	"yakt/controller/report"
)

// nodeWithAllFacts returns a Node in which no field has its zero value, whichever fields are added.
func nodeWithAllFacts() (node Node) {
	var fill func(reflect.Value)
	fill = func(value reflect.Value) {
		switch value.Kind() {
		case reflect.Bool:
			value.SetBool(true)
		case reflect.String:
			value.SetString("secret")
		case reflect.Pointer:
			value.Set(reflect.New(value.Type().Elem()))
		case reflect.Slice:
			value.Set(reflect.MakeSlice(value.Type(), 1, 1))
		case reflect.Map:
			value.Set(reflect.MakeMap(value.Type()))
		case reflect.Struct:
			for _, field := range value.Fields() {
				if field.CanSet() {
					fill(field)
				}
			}
		default:
			value.Set(reflect.ValueOf(1).Convert(value.Type()))
		}
	}
	fill(reflect.ValueOf(&node).Elem())
	return node
}

func TestFactIsHiddenUnlessItsTagAllowsIt(t *testing.T) {
	all := nodeWithAllFacts()
	shown := all.WithoutConfigs()

	keptAsFindings := []string{"BrokersWithoutAuthorizer", "ConfigsNotApplied", "BrokerMinISRs"}
	for field, value := range reflect.ValueOf(shown).Fields() {
		isTagged := field.Tag.Get("needs") == "Describe"
		if !slices.Contains(keptAsFindings, field.Name) && value.IsZero() == isTagged {
			t.Errorf("%s has the tag %q, and a caller without DescribeConfigs gets %v", field.Name, field.Tag, value)
		}
	}

	ofConfigs := []any{
		shown.Settings, shown.Elections, shown.Overridden, shown.BrokerOverrides, shown.IgnoredBrokerKeys, shown.BrokersWithOwnDefaultFactor,
	}
	for _, fact := range ofConfigs {
		if !reflect.ValueOf(fact).IsZero() {
			t.Errorf("a caller without DescribeConfigs gets the %T %v", fact, fact)
		}
	}
}

func TestFindingsAboutConfigsStayWithoutTheirValues(t *testing.T) {
	node := Node{
		BrokersWithoutAuthorizer: []int32{1, 2},
		ConfigsNotApplied:        map[int32][]string{1: {"log.retention.ms"}},
		BrokerMinISRs:            map[int32]report.BrokerMinISR{1: {TooLow: true, Static: 1}},
	}
	want := Node{
		BrokersWithoutAuthorizer: []int32{report.UnnamedBroker},
		ConfigsNotApplied:        map[int32][]string{1: nil},
		BrokerMinISRs:            map[int32]report.BrokerMinISR{1: {TooLow: true}},
	}
	if got := node.WithoutConfigs(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
