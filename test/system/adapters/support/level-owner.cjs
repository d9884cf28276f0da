// The process that owns the shared databases of level-suite.cjs.
const { open } = require('varve')

const databases = new Map()
process.on('disconnect', () => process.exit())
process.on('message', async ({ order, path }) => {
  if (order === 'close') {
    await databases.get(path)?.close()
    databases.delete(path)
  } else if (!databases.has(path))
    databases.set(path, await open(path, { shared: true, ownerTimeoutMs: 600_000, memtableBytes: 128 << 10 }))
  process.send('done')
})
