# Three varve nodes on EC2. The variables are in variables.tf, and docs/deploy/ec2.md has the steps.
terraform {
  required_version = ">= 1.9"

  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
  }
}

provider "aws" {
  region = var.region

  default_tags {
    tags = merge(var.tags, { "varve:cluster" = var.name })
  }
}
