"""Turns the functions of `_operations` into sync or async methods, keeping their types, signatures and docstrings."""

import functools
import inspect
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from typing import Any, Concatenate, Protocol, get_args

import httpx

from ._calls import Call, Listing


class SyncClient(Protocol):
    http: httpx.Client


class AsyncClient(Protocol):
    http: httpx.AsyncClient


def run[T](client: SyncClient, call: Call[T]) -> T:
    return call.result(client.http.send(call.request(client.http)))


async def run_async[T](client: AsyncClient, call: Call[T]) -> T:
    return call.result(await client.http.send(call.request(client.http)))


def method[**P, T](operation: Callable[P, Call[T]]) -> Callable[Concatenate[SyncClient, P], T]:
    def call(self: SyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return run(self, operation(*args, **kwargs))

    _copy_signature(operation, call)
    return call


def async_method[**P, T](
    operation: Callable[P, Call[T]],
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    async def call(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return await run_async(self, operation(*args, **kwargs))

    _copy_signature(operation, call)
    return call


def iterator[**P, T](operation: Callable[P, Listing[T]]) -> Callable[Concatenate[SyncClient, P], Iterator[T]]:
    def iterate(self: SyncClient, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        listing, cursor = operation(*args, **kwargs), None
        while True:
            items, cursor = run(self, listing.page(cursor))
            yield from items
            if not cursor:
                return

    _copy_signature(operation, iterate, Iterator)
    return iterate


def async_iterator[**P, T](
    operation: Callable[P, Listing[T]],
) -> Callable[Concatenate[AsyncClient, P], AsyncIterator[T]]:
    async def iterate(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[T]:
        listing, cursor = operation(*args, **kwargs), None
        while True:
            items, cursor = await run_async(self, listing.page(cursor))
            for item in items:
                yield item
            if not cursor:
                return

    _copy_signature(operation, iterate, AsyncIterator)
    return iterate


def _copy_signature(operation: Callable[..., object], target: Callable[..., object], container: Any = None) -> None:
    """Makes `help` and `unittest.mock.create_autospec` see the operation's arguments, preceded by `self`."""
    functools.update_wrapper(target, operation, assigned=("__name__", "__qualname__", "__doc__"))
    signature = inspect.signature(operation)
    self = inspect.Parameter("self", inspect.Parameter.POSITIONAL_OR_KEYWORD)
    (result,) = get_args(signature.return_annotation)
    vars(target)["__signature__"] = signature.replace(
        parameters=[self, *signature.parameters.values()], return_annotation=container[result] if container else result
    )
