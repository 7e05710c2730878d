# SPDX-License-Identifier: Apache-2.0
# The fleet's zones. A new fleet takes the region's first three. An existing one keeps those of its subnets: when AWS adds
# a zone or reports one as impaired, another choice would replace the servers and their data volumes.

data "aws_availability_zones" "here" {
  state = "available"

  filter {
    name   = "opt-in-status"
    values = ["opt-in-not-required"]
  }
}

data "aws_ebs_volumes" "existing" {
  tags = { "millrace/fleet" = var.name, Name = "${var.name}-server-*" }
}

data "aws_subnets" "existing" {
  tags = { "millrace/fleet" = var.name, Name = "${var.name}-public-*" }
}

# The volumes are created after the subnets. Without any, an interrupted first run may have left only some of the subnets.
data "aws_subnet" "existing" {
  for_each = toset(length(data.aws_ebs_volumes.existing.ids) > 0 ? data.aws_subnets.existing.ids : [])

  id = each.key
}

locals {
  usable_zones   = data.aws_availability_zones.here.names
  existing_zones = sort(distinct([for subnet in data.aws_subnet.existing : subnet.availability_zone]))
  zones          = length(local.existing_zones) > 0 ? local.existing_zones : slice(local.usable_zones, 0, min(3, length(local.usable_zones)))
}
