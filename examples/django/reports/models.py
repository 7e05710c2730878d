# SPDX-License-Identifier: Apache-2.0
from django.db import models


class Report(models.Model):  # type: ignore[misc]  # Django has no types
    upload = models.FileField(upload_to="uploads")
    summary = models.FileField(upload_to="summaries")
    total = models.FloatField(null=True)
