"""Gives the clients' methods the signatures that `help` shows. Those of `Calls` return steps, which no user sees."""

import inspect
from collections.abc import Callable
from typing import Any, get_args, get_type_hints


def result_of(call: Callable[..., Any]) -> Any:
    """The `T` of a call that returns `Steps[T]`."""
    return get_args(call.__annotations__["return"])[-1]


def entry_of(call: Callable[..., Any]) -> Any:
    """The `T` of a call that returns `Iterator[Steps[list[T]]]`."""
    return get_args(get_args(result_of(call))[-1])[0]


def describe(method: Callable[..., Any], call: Callable[..., Any], owner: str, result: Any) -> None:
    """Lets a method of the class `owner` look like `call`, except for its result."""
    parameters = [one for given in inspect.signature(call).parameters.values() for one in _unpacked(given)]
    method.__name__, method.__qualname__, method.__doc__ = call.__name__, f"{owner}.{call.__name__}", call.__doc__
    method.__annotations__ = {one.name: one.annotation for one in parameters[1:]} | {"return": result}
    vars(method)["__signature__"] = inspect.Signature(parameters, return_annotation=result)


def _unpacked(parameter: inspect.Parameter) -> list[inspect.Parameter]:
    """For `**fields: Unpack[Fields]`, an optional argument for each field."""
    if parameter.kind is not parameter.VAR_KEYWORD:
        return [parameter]
    fields = get_type_hints(get_args(parameter.annotation)[0])
    return [inspect.Parameter(name, parameter.KEYWORD_ONLY, default=..., annotation=fields[name]) for name in fields]
