# Every value that the chart of d43b9584 added, and the forms that it began to accept.
range: 192.168.11.240-192.168.11.250
services: {internalClients: Auto}
director: {connectionTableBits: 18}
