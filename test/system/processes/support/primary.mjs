// Keeps four workers of node:cluster running. They end with this process.
import cluster from 'node:cluster'

cluster.setupPrimary({ exec: process.argv[2] })
cluster.on('exit', () => cluster.fork())
for (let i = 0; i < 4; i++) cluster.fork()
