# SPDX-License-Identifier: Apache-2.0
"""The routes. There is no login: add one before others can reach the site."""
import os
from typing import Any

from django.http import Http404, JsonResponse
from django.shortcuts import get_object_or_404
from django.tasks import default_task_backend
from django.urls import path
from django.views.decorators.http import require_POST

from millrace import UnknownCall

from . import tasks
from .models import Report

PARTS = 4


def upload(request: Any) -> Any:
    report = Report.objects.create(upload=request.FILES["numbers"])
    return JsonResponse({"report": report.pk, "task": tasks.summarize.enqueue(report.pk).id}, status=202)


def upload_in_parts(request: Any) -> Any:
    """Fan-out and fan-in: `store` starts when all parts have returned, and gets their values."""
    fleet, lines = default_task_backend.executor, request.FILES["numbers"].read().split()
    report = Report.objects.create()
    parts = [fleet.spawn(tasks.add, lines[start::PARTS]) for start in range(PARTS)]
    return JsonResponse({"report": report.pk, "task": fleet.spawn(tasks.store, report.pk, parts).id}, status=202)


def announce(_request: Any, number: int) -> Any:
    return JsonResponse({"task": tasks.announce.enqueue(number, os.environ["SITE_SERVICE"]).id}, status=202)


def report(_request: Any, number: int) -> Any:
    found = get_object_or_404(Report, pk=number)
    return JsonResponse({"total": found.total, "summary": found.summary.read().decode() if found.summary else None})


def task(_request: Any, id: str) -> Any:
    try:
        call = default_task_backend.executor.call(id)
    except UnknownCall:
        raise Http404 from None
    return JsonResponse({"state": call.state, "error": call.error,
                         "value": call.result() if call.state == "completed" else None})


urlpatterns = [path("reports", require_POST(upload)), path("reports/in-parts", require_POST(upload_in_parts)),
               path("reports/<int:number>", report), path("reports/<int:number>/announce", require_POST(announce)),
               path("tasks/<id>", task)]
