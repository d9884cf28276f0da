# Node 3 of three on this machine:  npm run cluster  starts them all.
node:
  id: 3
  role: "follower"   # node 1 campaigns first when the cluster begins; later any node can be elected
server:
  host: "127.0.0.1"
  port: 9002
replication:
  port: 9102
peers:
  - { host: "127.0.0.1", port: 9100 }
  - { host: "127.0.0.1", port: 9101 }
storage:
  data_dir: "./data/node3"
