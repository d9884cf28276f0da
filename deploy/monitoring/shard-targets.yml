# The nodes that compose.shards.yml adds.
- targets: [varve4:9080, varve5:9080, varve6:9080, varve7:9080, varve8:9080, varve9:9080]
