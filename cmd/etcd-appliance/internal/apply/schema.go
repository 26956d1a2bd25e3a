package apply

import (
	"encoding/json"
	"maps"
	"strconv"
)

type object = map[string]any

// Schema returns the JSON schema of a file, for editors.
func Schema() (string, error) {
	schema := schemaOf(clusterKeys())
	maps.Copy(schema, object{"$schema": "http://json-schema.org/draft-07/schema#", "title": "etcd-appliance cluster", "required": []string{"name"}})
	text, err := json.MarshalIndent(schema, "", "  ")
	return string(text) + "\n", err
}

// scalar accepts all that YAML makes of a value without quotes.
var scalar = object{"type": []string{"string", "number", "boolean"}}

func schemaOf[T any](keys []key[T]) object {
	properties := object{}
	for i := range keys {
		property := maps.Clone(keys[i].schema())
		property["description"] = keys[i].about
		properties[keys[i].name] = property
	}
	return object{"type": "object", "properties": properties, "additionalProperties": false}
}

func (k *key[T]) schema() object {
	switch {
	case k.name == setKey:
		return schemaOf(parameterKeys())
	case k.name == applicationsKey:
		return object{"type": "object", "additionalProperties": schemaOf(applicationKeys)}
	case k.shape == someValues || k.shape == ownShape:
		return object{"type": []string{"string", "array"}, "items": object{"type": "string"}}
	case k.shape == aSwitch:
		return object{"type": "boolean"}
	case k.shape == aMapping:
		return object{"type": "object", "additionalProperties": scalar}
	case k.values == nil:
		return scalar
	}
	var values []any
	for _, value := range k.values {
		values = append(values, value)
		if number, err := strconv.Atoi(value); err == nil {
			values = append(values, number)
		} else if is, isSwitch := switches[value]; isSwitch {
			values = append(values, is)
		}
	}
	return object{"enum": values}
}
