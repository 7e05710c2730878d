# SPDX-License-Identifier: Apache-2.0
"""`python manage.py test` needs the database, but no fleet."""
import os
import tempfile
from typing import Any
from unittest import mock
from urllib.error import URLError

from django.core.files.uploadedfile import SimpleUploadedFile
from django.test import TestCase

from . import tasks
from .models import Report


class ReportTests(TestCase):  # type: ignore[misc]  # Django has no types
    def setUp(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, MILLRACE_URL="inline"))
        self.enterContext(self.settings(MEDIA_ROOT=self.enterContext(tempfile.TemporaryDirectory())))

    def post(self, path: str, numbers: bytes) -> Any:
        return self.client.post(path, {"numbers": SimpleUploadedFile("numbers.txt", numbers)}).json()

    def test_an_upload_becomes_a_report(self) -> None:
        made = self.post("/reports", b"1 2 3")
        self.assertEqual(self.client.get(f"/reports/{made['report']}").json(), {"total": 6, "summary": "total: 6\n"})
        self.assertEqual(tasks.summarize.get_result(made["task"]).return_value, 6)

    def test_a_bad_part_stops_the_pipeline(self) -> None:
        made = self.post("/reports/in-parts", b"1 2 12EUR")
        self.assertEqual(self.client.get(f"/tasks/{made['task']}").json()["state"], "failed")
        self.assertIsNone(Report.objects.get().total)

    def test_an_announcement_is_repeated(self) -> None:
        with mock.patch("urllib.request.urlopen", side_effect=[URLError("down"), mock.Mock()]):
            result = tasks.announce.enqueue(Report.objects.create().pk, "http://service")
        result.refresh()
        self.assertEqual(result.return_value, 2)
