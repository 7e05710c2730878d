# SPDX-License-Identifier: Apache-2.0
"""Checks a gateway's responses against its own description, GET /openapi.json.

    contract = Contract(document)
    contract.check("GET", "/jobs/{id}", answer)    asserts that the status, the type and every field are described
    contract.seen                                  the (method, path, status) checked so far
    contract.fields                                the "Schema.field" seen so far

The description allows extra fields, for later versions. This check does not.
"""

import copy
import json

import jsonschema

PROBLEM = "application/problem+json"


def _closed(node):
    """Returns a copy of the schemas in which objects allow only their listed fields."""
    if isinstance(node, list):
        return [_closed(each) for each in node]
    if not isinstance(node, dict):
        return node
    node = {key: _closed(value) for key, value in node.items()}
    if node.get("type") == "object" and "properties" in node:
        node.setdefault("additionalProperties", False)
    return node


class Contract:
    def __init__(self, document):
        self.document = document
        self.seen, self.fields = set(), set()
        self._schemas = {"components": {"schemas": _closed(copy.deepcopy(document["components"]["schemas"]))}}
        self._validator = jsonschema.validators.extend(jsonschema.Draft202012Validator, {"$ref": self._follow})

    def calls(self):
        """Yields (METHOD, path, operation) for each route."""
        for path, methods in self.document["paths"].items():
            for method, operation in methods.items():
                yield method.upper(), path, operation

    def all_fields(self):
        return {f"{name}.{field}" for name, schema in self._schemas["components"]["schemas"].items()
                for field in schema.get("properties", ())}

    def _follow(self, validator, ref, instance, schema):
        """Follows a $ref as the standard validator does, and records the fields that matched."""
        errors = list(jsonschema.Draft202012Validator.VALIDATORS["$ref"](validator, ref, instance, schema))
        if not errors and isinstance(instance, dict):
            self.fields.update(f"{ref.rsplit('/', 1)[1]}.{field}" for field in instance)
        yield from errors

    def validate(self, schema, value):
        validator = self._validator({**self._schemas, **_closed(schema)}, format_checker=jsonschema.FormatChecker())
        validator.validate(value)

    def check_body(self, method, path, media, value):
        """Asserts that a request body matches its description."""
        content = self.document["paths"][path][method.lower()]["requestBody"]["content"]
        self.validate(content[media]["schema"], value)

    def check(self, method, path, answer):
        where = f"{method} {path}: {answer.status_code}"
        described = self.document["paths"][path][method.lower()]["responses"]
        assert str(answer.status_code) in described, f"{where} is not described: {answer.text[:500]}"
        response = described[str(answer.status_code)]
        self.seen.add((method, path, str(answer.status_code)))
        media = answer.headers.get("Content-Type", "").partition(";")[0]
        if "content" not in response:
            assert not media, f"{where} has a body: {media}"
            return answer
        content = response["content"].get(media) or response["content"].get("*/*")
        assert content, f"{where} is {media}, not one of {list(response['content'])}"
        if media == PROBLEM:
            assert answer.json()["code"] in content["examples"], f"{where}: {answer.text}"
        if media in ("application/json", PROBLEM) and answer.status_code != 206:
            self.validate(content["schema"], answer.json())
        if media == "application/x-ndjson":
            assert content["schema"], f"{where} has no schema for its lines"
            for line in answer.text.splitlines():
                self.validate(content["schema"], json.loads(line))
        return answer
