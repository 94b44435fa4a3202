apiVersion: v2
name: nodeqos
description: Memory QoS and node-pressure eviction for nodes with cgroup v2
type: application
version: 0.17.0
appVersion: 0.17.0
