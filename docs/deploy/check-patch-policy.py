"""Checks the fields of an EnvoyPatchPolicy that adds things. What it adds is for Envoy to judge: see GatewayTests."""

import sys

import jsonschema
import yaml


def exactly(**fields):
    return {"type": "object", "properties": fields, "required": list(fields), "additionalProperties": False}


def one_of(*values):
    return {"enum": list(values)}


name = {"type": "string", "pattern": "^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"}
patch = exactly(
    type=one_of(*(f"type.googleapis.com/envoy.config.{kind.lower()}.v3.{kind}" for kind in ["Listener", "Cluster"])),
    name={"type": "string", "minLength": 1},
    operation=exactly(op=one_of("add"), path={"type": "string", "pattern": "^(/[^/]+)*$"}, value={"type": "object"}),
)
policy = exactly(
    apiVersion=one_of("gateway.envoyproxy.io/v1alpha1"),
    kind=one_of("EnvoyPatchPolicy"),
    metadata=exactly(name=name),
    spec=exactly(
        targetRef=exactly(group=one_of("gateway.networking.k8s.io"), kind=one_of("Gateway"), name=name),
        type=one_of("JSONPatch"),
        jsonPatches={"type": "array", "items": patch, "minItems": 1},
    ),
)
jsonschema.validate(yaml.safe_load(sys.stdin), policy)
