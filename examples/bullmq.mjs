// BullMQ without Redis: the queue is in a directory, and its server runs in this process.
// Outside of a clone it needs the packages bullmq and ioredis.
import { once } from 'node:events'
import { FlowProducer, Worker } from 'bullmq'
import { serve } from 'varve/server'
import { exampleDirectory } from './example-directory.mjs'

const path = exampleDirectory()

// One run of the program adds a job that depends on three others, and ends.
let server = await serve({ path })
const flows = new FlowProducer({ connection: server.connection })
const children = ['one page', 'another page', 'and the last page'].map((text) => ({
  name: 'count',
  queueName: 'pages',
  data: { text }
}))
await flows.add({ name: 'sum', queueName: 'books', children })
await flows.close()
await server.close()

// The next run finds the jobs, and works on them.
server = await serve({ path })
const { connection } = server
const count = async (job) => job.data.text.split(' ').length
const sum = async (job) => Object.values(await job.getChildrenValues()).reduce((a, b) => a + b)
const pages = new Worker('pages', count, { connection, concurrency: 3 })
const books = new Worker('books', sum, { connection })
const [, words] = await once(books, 'completed')
console.log(words) // 8

await Promise.all([pages.close(), books.close()])
await server.close()
