apiVersion: v2
name: blackstart-canaries
description: Canaries in every zone, with their alarms and dashboards
version: 0.2.0
