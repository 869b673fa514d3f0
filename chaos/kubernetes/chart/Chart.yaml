apiVersion: v2
name: blackstart-canaries
description: Canaries for DynamoDB endpoints in every zone, with their alarms and dashboards
version: 0.1.0
