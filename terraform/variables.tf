variable "name" {
  description = "Name of the cluster. It begins the names of all resources."
  type        = string
  default     = "varve"

  validation {
    condition     = can(regex("^[a-z][a-z0-9-]{0,22}[a-z0-9]$", var.name))
    error_message = "The name has 2 to 24 characters: lower-case letters, digits and hyphens, a letter first and no hyphen last."
  }

  validation {
    condition     = !can(regex("^(sg-|xn--|sthree-|amzn-s3-demo-)", "${var.name}-"))
    error_message = "AWS reserves names that begin with sg-, xn--, sthree- or amzn-s3-demo-."
  }
}

variable "region" {
  description = "AWS region, for example eu-central-1. The AWS configuration of this machine decides if it is null."
  type        = string
  default     = null

  validation {
    condition     = var.region == null || can(regex("^[a-z]{2}(-[a-z]+)+-[0-9]$", var.region))
    error_message = "The region must look like eu-central-1."
  }
}

variable "zones" {
  description = "Availability zones of node1, node2 and node3. With fewer than three, the list starts again. If it is null: the first three zones that have the instance type. A node stays in the zone of its volume."
  type        = list(string)
  default     = null

  validation {
    condition     = var.zones == null ? true : length(var.zones) >= 1 && length(var.zones) <= 3
    error_message = "Name one to three zones."
  }

  validation {
    condition     = var.zones == null ? true : alltrue([for zone in var.zones : can(regex("^[a-z]{2}(-[a-z]+)+-[0-9][a-z]$", zone))])
    error_message = "A zone must look like eu-central-1a."
  }
}

variable "architecture" {
  description = "Processor architecture of the nodes: arm64 or x64."
  type        = string
  default     = "arm64"

  validation {
    condition     = contains(["arm64", "x64"], var.architecture)
    error_message = "The architecture is arm64 or x64."
  }
}

variable "instance_type" {
  description = "Instance type of the nodes. If it is null: m7g.large for arm64, m7i.large for x64; with trial: t4g.small and t3.small."
  type        = string
  default     = null

  validation {
    condition     = var.instance_type == null || can(regex("^[a-z][a-z0-9-]*\\.[a-z0-9-]+$", var.instance_type))
    error_message = "The instance type must look like m7g.large."
  }

  validation {
    condition     = var.trial || var.instance_type == null || !can(regex("^t[0-9]", var.instance_type))
    error_message = "Burstable instances (t2, t3, t4g) run out of CPU credits and then miss heartbeats. Choose another type, or set trial = true."
  }
}

variable "trial" {
  description = "Allows burstable instances, and makes a small one the default. They are for trying the cluster, not for lasting load."
  type        = bool
  default     = false
}

variable "ami_id" {
  description = "Machine image of the nodes. It needs systemd, cloud-init, glibc 2.28 or later, libatomic or a dnf that can install it, xfsprogs, the AWS CLI and the SSM agent 3.3.40 or later. If it is null: the newest Amazon Linux 2023."
  type        = string
  default     = null

  validation {
    condition     = var.ami_id == null || can(regex("^ami-[0-9a-f]{8,17}$", var.ami_id))
    error_message = "The image must look like ami-0123456789abcdef0."
  }
}

variable "artefact" {
  description = "Archive with varve and Node.js for the nodes, made by scripts/artefact.mjs. If it is null: artefact/varve-linux-<architecture>.tar.gz in this folder."
  type        = string
  default     = null

  validation {
    condition     = var.artefact == null || can(regex("\\.tar\\.gz$", var.artefact))
    error_message = "The artefact is a .tar.gz file."
  }
}

variable "vpc_cidr" {
  description = "Address range of the VPC. Its subnets are 4 bits smaller: the first three for the nodes, the last three for the endpoints of AWS."
  type        = string
  default     = "10.42.0.0/20"

  validation {
    condition     = can(cidrnetmask(var.vpc_cidr)) && can(regex("/(1[6-9]|2[0-3])$", var.vpc_cidr))
    error_message = "The range is an IPv4 range of /16 to /23, for example 10.42.0.0/20."
  }
}

variable "subnet_ids" {
  description = "Subnets of an existing VPC for node1, node2 and node3. With fewer than three, the list starts again. They must reach S3, SSM and Secrets Manager. If it is null, the module creates a VPC."
  type        = list(string)
  default     = null

  validation {
    condition     = var.subnet_ids == null ? true : length(var.subnet_ids) >= 1 && length(var.subnet_ids) <= 3 && length(distinct(var.subnet_ids)) == length(var.subnet_ids)
    error_message = "Name one to three different subnets."
  }

  validation {
    condition     = var.subnet_ids == null ? true : alltrue([for id in var.subnet_ids : can(regex("^subnet-[0-9a-f]{8,17}$", id))])
    error_message = "A subnet must look like subnet-0123456789abcdef0."
  }

  validation {
    condition     = var.subnet_ids == null || var.zones == null
    error_message = "The subnets decide the zones. Leave zones out."
  }
}

variable "private_ips" {
  description = "Free addresses of node1, node2 and node3 in the subnets of subnet_ids. If it is null: address number 10 of each subnet, then 11 and 12 in a shared one."
  type        = list(string)
  default     = null

  validation {
    condition     = var.private_ips == null ? true : length(var.private_ips) == 3 && length(distinct(var.private_ips)) == 3 && alltrue([for ip in var.private_ips : can(cidrnetmask("${ip}/32"))])
    error_message = "Name three different IPv4 addresses."
  }

  validation {
    condition     = var.private_ips == null || var.subnet_ids != null
    error_message = "private_ips needs subnet_ids."
  }
}

variable "aws_cidrs" {
  description = "With subnet_ids: the IPv4 ranges in which the nodes may reach port 443, for SSM and Secrets Manager. If the VPC has endpoints for them, its own range is enough."
  type        = list(string)
  default     = ["0.0.0.0/0"]

  validation {
    condition     = length(var.aws_cidrs) > 0 && alltrue([for cidr in var.aws_cidrs : can(cidrnetmask(cidr))])
    error_message = "Name at least one IPv4 range, for example 10.0.0.0/16."
  }
}

variable "public_access" {
  description = "Gives each node a public address, which the ranges of client_cidrs can reach. Otherwise the nodes have private addresses only."
  type        = bool
  default     = false
}

variable "client_cidrs" {
  description = "IPv4 ranges that may connect to the client port, for example [\"203.0.113.7/32\"]. The default quota of a security group allows 29."
  type        = list(string)
  default     = []

  validation {
    condition     = alltrue([for cidr in var.client_cidrs : can(cidrnetmask(cidr))])
    error_message = "Each entry is an IPv4 range, for example 203.0.113.7/32."
  }

  validation {
    condition     = !anytrue([for cidr in var.client_cidrs : can(regex("/0$", cidr))])
    error_message = "A range that ends in /0 lets the whole internet connect. Name the ranges of your clients."
  }

  validation {
    condition     = !var.public_access || length(var.client_cidrs) > 0
    error_message = "public_access needs client_cidrs: without a range no client can connect."
  }
}

variable "metrics_cidrs" {
  description = "IPv4 ranges that may connect to port 9080, which has the metrics, the health routes and the console. Two of them use as much of the quota as one of client_cidrs."
  type        = list(string)
  default     = []
  nullable    = false

  validation {
    condition     = alltrue([for cidr in var.metrics_cidrs : can(cidrnetmask(cidr)) && !endswith(cidr, "/0")])
    error_message = "Each entry is an IPv4 range, for example 10.42.0.20/32. The metrics need no login, so it must not end in /0."
  }
}

variable "client_port" {
  description = "Port for clients."
  type        = number
  default     = 9000

  validation {
    condition     = var.client_port >= 1024 && var.client_port <= 65535 && floor(var.client_port) == var.client_port
    error_message = "The port is a whole number from 1024 to 65535."
  }
}

variable "peer_port" {
  description = "Port on which the nodes reach each other."
  type        = number
  default     = 9100

  validation {
    condition     = var.peer_port >= 1024 && var.peer_port <= 65535 && floor(var.peer_port) == var.peer_port
    error_message = "The port is a whole number from 1024 to 65535."
  }

  validation {
    condition     = var.peer_port != var.client_port
    error_message = "The nodes and the clients need different ports."
  }
}

variable "cluster_port" {
  description = "Port to which the nodes send clients of Redis Cluster."
  type        = number
  default     = 19000

  validation {
    condition     = var.cluster_port >= 1024 && var.cluster_port <= 65535 && floor(var.cluster_port) == var.cluster_port
    error_message = "The port is a whole number from 1024 to 65535."
  }

  validation {
    condition     = var.cluster_port != var.client_port && var.cluster_port != var.peer_port
    error_message = "The port must differ from client_port and peer_port."
  }
}

variable "tls" {
  description = "Encrypts the connections of clients and between nodes. Without TLS, passwords and data cross the network in plain text."
  type        = bool
  default     = true
}

variable "volume_size" {
  description = "Size of each data volume in GiB. It can grow later, but not shrink."
  type        = number
  default     = 50

  validation {
    condition     = var.volume_size >= 1 && var.volume_size <= 65536 && floor(var.volume_size) == var.volume_size
    error_message = "The size is a whole number from 1 to 65536 GiB."
  }
}

variable "volume_iops" {
  description = "Operations a second of each data volume."
  type        = number
  default     = 3000

  validation {
    condition     = var.volume_iops >= 3000 && var.volume_iops <= 80000
    error_message = "A gp3 volume has 3000 to 80000 operations a second."
  }

  validation {
    condition     = var.volume_iops <= max(3000, 500 * var.volume_size)
    error_message = "Above 3000, a gp3 volume has at most 500 operations a second for each GiB. Raise volume_size."
  }
}

variable "volume_throughput" {
  description = "Throughput of each data volume in MiB a second."
  type        = number
  default     = 125

  validation {
    condition     = var.volume_throughput >= 125 && var.volume_throughput <= 2000
    error_message = "A gp3 volume has 125 to 2000 MiB a second."
  }

  validation {
    condition     = var.volume_throughput <= var.volume_iops / 4
    error_message = "A gp3 volume needs 4 operations a second for each MiB a second. Raise volume_iops."
  }
}

variable "kms_key_arn" {
  description = "KMS key that encrypts the data volumes. If it is null: the account's own key for EBS."
  type        = string
  default     = null

  validation {
    condition     = var.kms_key_arn == null || can(regex("^arn:[a-z-]+:kms:[a-z0-9-]+:[0-9]{12}:key/", var.kms_key_arn))
    error_message = "The key is the ARN of a KMS key: arn:aws:kms:REGION:ACCOUNT:key/ID."
  }
}

variable "storage_key_secret_arn" {
  description = "Your secret of Secrets Manager whose text is the key with which varve encrypts its data and its archive. If it is null, only AWS encrypts them."
  type        = string
  default     = null
  # The error below would otherwise show a key that was given in place of the ARN.
  sensitive = true

  validation {
    condition     = var.storage_key_secret_arn == null || can(regex("^arn:[a-z-]+:secretsmanager:[a-z0-9-]+:[0-9]{12}:secret:[A-Za-z0-9/_+=.@-]+$", var.storage_key_secret_arn))
    error_message = "The value is the ARN of a secret, not the key itself: arn:aws:secretsmanager:REGION:ACCOUNT:secret:NAME."
  }
}

variable "backup_hours" {
  description = "Most hours between two base backups in the archive. The log is uploaded every second."
  type        = number
  default     = 6

  validation {
    condition     = var.backup_hours >= 1 && var.backup_hours <= 576 && floor(var.backup_hours) == var.backup_hours
    error_message = "The value is a whole number from 1 to 576."
  }
}

variable "backup_keep" {
  description = "Every moment of the last backup_keep times backup_hours can be restored. A node also keeps this many backups that were made on request."
  type        = number
  default     = 4

  validation {
    condition     = var.backup_keep >= 1 && var.backup_keep <= 1000 && floor(var.backup_keep) == var.backup_keep
    error_message = "The value is a whole number from 1 to 1000."
  }
}

variable "log_level" {
  description = "Least important messages that the nodes log: debug, info, warn or error."
  type        = string
  default     = "info"

  validation {
    condition     = contains(["debug", "info", "warn", "error"], var.log_level)
    error_message = "The level is debug, info, warn or error."
  }
}

variable "settings" {
  description = "Further keys of the server's configuration, for example { \"storage.cache_size\" = \"1GiB\" }. docs/configuration.md lists them."
  type        = map(string)
  default     = {}
  nullable    = false

  validation {
    condition     = alltrue([for key in keys(var.settings) : can(regex("^(archive|auth|backup|cluster|http|limits|logging|node|replication|server|shards|storage|tls)\\.[a-z0-9_]+$", key))])
    error_message = "Each key is a key of docs/configuration.md with its section, such as storage.cache_size."
  }

  validation {
    condition = !anytrue([for key in keys(var.settings) : can(regex(
      "^(node\\..*|server\\.(host|port|tcp|cluster_port|advertise|insecure)|replication\\.(host|port|advertise)|cluster\\.name|storage\\.(data_dir|encryption_key_file)|backup\\.(dir|keep)|auth\\.(user|password_file)|http\\.(host|port)|logging\\.level|tls\\.(cert|key|ca)|archive\\.(url|endpoint|region|base_every|keep))$",
      key
    ))])
    error_message = "The module sets the addresses, paths, certificates, backups and log level of the nodes. Use its variables for these."
  }

  validation {
    condition     = !anytrue([for key in keys(var.settings) : can(regex("(password|token|encryption_key|access_key|access_key_id)$", key))])
    error_message = "The settings are stored in Terraform's state and in the user data, so they must not contain a secret."
  }

  validation {
    condition     = alltrue([for value in values(var.settings) : can(regex("^[^[:cntrl:]]+$", value))]) && length(base64encode(jsonencode(var.settings))) <= 4000
    error_message = "Each value is one line that is not empty, and all settings together have at most 3000 bytes."
  }
}

variable "tags" {
  description = "Tags for all resources, at most 48."
  type        = map(string)
  default     = {}

  validation {
    condition     = !anytrue([for key in keys(var.tags) : startswith(key, "aws:") || startswith(key, "varve:")])
    error_message = "Tags that begin with aws: or varve: are reserved."
  }

  validation {
    condition     = length(var.tags) <= 48
    error_message = "Give at most 48 tags. A resource takes 50, and the module sets two."
  }
}
