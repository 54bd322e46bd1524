# Sets up the tenant blog with a pool and a VIP, through the generic REST provider.
# Set TF_VAR_url, TF_VAR_ca and TF_VAR_token to the gateway's URL, its CA's file and an operator's token (docs/guides/api.md).

terraform {
  required_providers {
    restapi = {
      source  = "Mastercard/restapi"
      version = "~> 3.0"
    }
  }
}

variable "url" {
  type = string
}

variable "ca" {
  type = string
}

variable "token" {
  type      = string
  sensitive = true
}

variable "backends" {
  type    = set(string)
  default = ["10.1.1.11", "10.1.2.11"]
}

# A PUT creates or replaces the object that its path names, so it serves for both.
provider "restapi" {
  uri           = var.url
  root_ca_file  = var.ca
  bearer_token  = var.token
  create_method = "PUT"
}

# The provider compares `data` with what a GET returns. So each document is written as Ananta returns it, with its defaults.
resource "restapi_object" "grant" {
  path        = "/v1/grants/tenant"
  create_path = "/v1/grants/tenant/{id}"
  object_id   = "blog"
  data = jsonencode({
    who          = "tenant/blog"
    tenants      = ["blog"]
    prefixes     = ["10.1.0.0/16"]
    vip_prefixes = []
    verbs        = ["read", "apply", "delete", "drain", "groups"]
    max_dips     = null
  })
}

resource "restapi_object" "pool" {
  path        = "/v1/pools"
  create_path = "/v1/pools/{id}"
  object_id   = "blog"
  data        = jsonencode({ pool = "blog", addresses = ["203.0.113.96-203.0.113.103"], tenants = ["blog"], rest_s = 300 })

  ignore_changes_to = ["usage"]
}

locals {
  # Ananta sorts backends by address, and the provider compares lists item by item. This key sorts IPv4 addresses the same way.
  backends = { for dip in var.backends : format("%03d.%03d.%03d.%03d", split(".", dip)...) => dip }
}

# The VIP has a name, and gets its address from the pool.
resource "restapi_object" "web" {
  path        = "/v1/vips"
  create_path = "/v1/vips/{id}"
  object_id   = "web@blog"
  data = jsonencode({
    name          = "web"
    tenant        = "blog"
    pool          = restapi_object.pool.id
    owner         = "opentofu"
    drain_s       = 3600
    when_all_down = "send"
    endpoints = [{
      name     = "http"
      protocol = "tcp"
      port     = 80
      dips     = [for dip in values(local.backends) : { dip = dip, port = 8080, weight = 1 }]
      probe    = { type = "tcp", interval_ms = 2000, timeout_ms = 1000, up = 2, down = 2 }
    }]
  })

  # The pool chooses the address. ignore_server_additions would cover that too, but it also hides a removed backend.
  ignore_changes_to = ["vip"]
}

output "address" {
  value = jsondecode(restapi_object.web.api_response).vip
}
