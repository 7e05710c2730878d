# SPDX-License-Identifier: Apache-2.0
from django.db import migrations, models


class Migration(migrations.Migration):  # type: ignore[misc]  # Django has no types
    initial = True
    operations = (
        migrations.CreateModel("Report", [
            ("id", models.BigAutoField(auto_created=True, primary_key=True, serialize=False, verbose_name="ID")),
            ("upload", models.FileField(upload_to="uploads")),
            ("summary", models.FileField(upload_to="summaries")),
            ("total", models.FloatField(null=True))]),
    )
