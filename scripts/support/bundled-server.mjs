// The program that scripts/bundlers.mjs bundles: an HTTP server that counts visits. It sends itself one request, prints
// the response and whether an error is an instance of VarveError, and stops. It also acts as an empty bucket, so that
// varve has to load its S3 client.
import { createServer } from 'node:http'
import { backups, open, VarveError } from 'varve'

const path = process.argv[2]
const db = await open(path, { valueEncoding: 'json' })
const server = createServer(async (request, response) => {
  if (request.headers.authorization?.startsWith('AWS4-')) {
    return response.end('<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>')
  }
  const visits = ((await db.get(request.url))?.visits ?? 0) + 1
  await db.put(request.url, { visits })
  response.end(JSON.stringify({ visits }))
})
server.listen(0, '127.0.0.1', async () => {
  const endpoint = `http://127.0.0.1:${server.address().port}`
  const credentials = { accessKeyId: 'id', secretAccessKey: 'secret' }
  const refusal = await backups('s3://bucket', { endpoint, credentials, forcePathStyle: true }).catch((error) => error)
  if (refusal.code !== 'VARVE_NOT_FOUND') throw refusal
  const answer = await fetch(`${endpoint}/page`)
  console.log(await answer.text())
  console.log((await open(path).catch((error) => error)) instanceof VarveError)
  server.close()
  server.closeAllConnections()
  await db.close()
})
