"""The built-in least_loaded without random ties: the fewest requests, then the lower load, then the lower id."""

from reprise.policy import Choice, Instance, Request, serve


def least_loaded(request: Request, instances: list[Instance], *, load_alpha: float = 0.1) -> Choice:
    best = min(instances, key=lambda i: (i.waiting + i.running, i.load(load_alpha)))
    return Choice(best, "it has the fewest requests")


serve(router=least_loaded)
