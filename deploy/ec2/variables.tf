# SPDX-License-Identifier: Apache-2.0
# The settings of a fleet. ./up REGION NAME sets region, name and ssh_public_key. Put the others into terraform.tfvars
# in the fleet's folder, whose path ./up prints.

variable "region" {
  description = "the AWS region"
  type        = string
}

variable "name" {
  description = "the fleet's name; every resource has it in its name or tags"
  type        = string

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{1,30}$", var.name))
    error_message = "A name has 2 to 31 lower-case letters, digits and hyphens, a letter first."
  }
}

variable "ssh_public_key" {
  description = "the public half of the ssh key that ./up generated outside the repository"
  type        = string
}

variable "admin_ranges" {
  description = "networks that may reach servers and gateways by ssh"
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for range in var.admin_ranges : can(cidrhost(range, 0))])
    error_message = "A network is written as 192.0.2.0/24."
  }
  validation {
    condition     = alltrue([for range in var.admin_ranges : !endswith(range, "/0")])
    error_message = "admin_ranges must not be the whole internet (/0). Name the networks that you connect from."
  }
}

variable "client_ranges" {
  description = "networks that may reach the gateways; empty: no access from outside"
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for range in var.client_ranges : can(cidrhost(range, 0))])
    error_message = "A network is written as 192.0.2.0/24."
  }
}

variable "network" {
  description = "the VPC's addresses, a /16 used only by this fleet"
  type        = string
  default     = "10.64.0.0/16"

  validation {
    condition     = can(cidrhost(var.network, 0)) && endswith(var.network, "/16")
    error_message = "The network must be a /16."
  }
  validation {
    condition     = !startswith(var.network, "10.42.") && !startswith(var.network, "10.43.")
    error_message = "10.42.0.0/16 and 10.43.0.0/16 are reserved for pods and Services. Choose another network."
  }
}

variable "ami" {
  description = "an image of Debian 12 for x86-64; empty: the newest one from ami_owners"
  type        = string
  default     = ""
}

variable "ami_owners" {
  description = "accounts whose images of Debian 12 are used; the default is Debian's own in the partition aws"
  type        = list(string)
  default     = ["136693071363"]
}

variable "server_instance_type" {
  description = "the instance type of the three servers: control plane, brokers, store, autoscalers"
  type        = string
  default     = "m7i.xlarge"
}

variable "gateway_instance_type" {
  description = "the instance type of the two gateways; during an upgrade each runs two gateway pods of one CPU"
  type        = string
  default     = "c7i.xlarge"
}

variable "worker_instance_types" {
  description = "instance types with 4 CPUs and 16 GiB (hpa/nodes.yaml), the preferred one first; Spot uses several"
  type        = list(string)
  default     = ["m7i.xlarge", "m6i.xlarge", "m7a.xlarge", "m6a.xlarge"]

  validation {
    condition     = length(var.worker_instance_types) > 0
    error_message = "Name at least one instance type."
  }
}

variable "worker_max" {
  description = "the maximum number of workers; the default is the sum of the maxima in hpa/scaledobjects.yaml"
  type        = number
  default     = 144

  validation {
    condition     = var.worker_max >= 1 && var.worker_max <= 1000
    error_message = "worker_max must be between 1 and 1000."
  }
}

variable "spot" {
  description = "run workers on Spot instances"
  type        = bool
  default     = false
}

variable "disk_gib" {
  description = "the size of each server's data volume: etcd, broker, store, and on the first server the blobs"
  type        = number
  default     = 200
}

variable "worker_disk_gib" {
  description = "the size of a worker's disk: system, images and blob cache"
  type        = number
  default     = 60
}

variable "k3s_version" {
  description = "a release of k3s; its minor version must match the Cluster Autoscaler in k8s/overlays/ec2"
  type        = string
  default     = "v1.34.9+k3s1"

  validation {
    condition     = can(regex("^v1\\.[0-9]+\\.[0-9]+\\+k3s[0-9]+$", var.k3s_version))
    error_message = "A version of k3s is written as v1.34.9+k3s1."
  }
}
