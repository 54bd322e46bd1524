apiVersion: v2
name: ananta
description: Services of type LoadBalancer on your own machines
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">= 1.30.0-0"
