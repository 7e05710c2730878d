# SPDX-License-Identifier: Apache-2.0
"""The workers import this module too, so they get the variables that it reads."""
import os

VARIABLES = {name: os.environ[name]
             for name in ("SITE_SECRET", "SITE_MEDIA", "PGHOST", "PGPORT", "PGUSER", "PGPASSWORD")
             if name in os.environ}

SECRET_KEY = VARIABLES["SITE_SECRET"]
MEDIA_ROOT = VARIABLES["SITE_MEDIA"]  # the folder of `millrace up --folder`
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres",  # libpq reads PGHOST and so on
                         "CONN_MAX_AGE": 600, "CONN_HEALTH_CHECKS": True}}
TASKS = {"default": {"BACKEND": "millrace.django.Backend",
                     "OPTIONS": {"variables": VARIABLES, "timeout": "5m",
                                 "retry_on": ["urllib.error.URLError", "django.db.OperationalError"]}}}

ALLOWED_HOSTS = ["127.0.0.1", "localhost"]
INSTALLED_APPS = ["reports"]
ROOT_URLCONF = "reports.views"
