apiVersion: v2
name: shop
description: Two Deployments, each of which would fit alone into ../cluster.yaml
version: 1.0.0
