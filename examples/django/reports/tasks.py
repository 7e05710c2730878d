# SPDX-License-Identifier: Apache-2.0
"""What runs on the fleet. A task may run twice, so each sets its result instead of adding to it."""
import urllib.request
from typing import Any

from django.core.files.base import ContentFile
from django.tasks import task

from .models import Report


def add(lines: list[bytes]) -> float:
    return sum(map(float, lines))


def store(number: int, totals: list[float]) -> float:
    report = Report.objects.get(pk=number)
    report.total = total = sum(totals)
    report.summary.save(f"{number}.txt", ContentFile(f"total: {total:g}\n"))
    return total


@task  # type: ignore[untyped-decorator]  # Django has no types
def summarize(number: int) -> float:
    with Report.objects.get(pk=number).upload.open() as file:
        return store(number, [add(file.read().split())])


@task(takes_context=True)  # type: ignore[untyped-decorator]
def announce(context: Any, number: int, url: str) -> int:
    """Tells another service, which may be down. Returns the attempt that has succeeded."""
    total = Report.objects.get(pk=number).total
    urllib.request.urlopen(url, f"total={total}".encode(), timeout=10).close()  # noqa: S310 (the site's own setting)
    return int(context.attempt)
