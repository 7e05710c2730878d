# SPDX-License-Identifier: Apache-2.0
"""The AWS CLI's answers about an account's plan and quotas, for stand_in_aws.py.

Files in STAND_IN_STATE change them: `account-plan` (`old`: from before the plans), a quota's code, `instances`
(the rows of other instances), `denied` (operations that the user may not call).
"""
from stand_in import said

OPERATIONS = ("get-account-plan-state", "get-service-quota", "describe-instance-types", "describe-instances")
VCPUS = {"large": 2, "xlarge": 4, "2xlarge": 8}


def answer(operation, options):
    """Prints the answer, or returns the error."""
    if operation in said("denied").split():
        return "An error occurred (AccessDeniedException)"
    if operation == "get-account-plan-state":
        plan = said("account-plan", "PAID")
        return "An error occurred (ResourceNotFoundException)" if plan == "old" else print(plan)
    if operation == "get-service-quota":
        return print(float(said(options["--quota-code"], "1000")))
    if operation == "describe-instances":
        return print(said("instances"))
    name = options["--instance-types"]
    return print(name == "m7i-flex.large" if "FreeTierEligible" in options["--query"] else VCPUS[name.split(".")[1]])
