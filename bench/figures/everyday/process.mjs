// A process that opens a store, reads one order and ends. Its arguments are the URL of the file with the store, the
// store's name, its path and the key.

const [url, name, path, key] = process.argv.slice(2)
const { engines } = await import(url)
const store = await engines[name](path)
const order = await store.get(key)
await store.close()
process.exit(order?.number === undefined ? 1 : 0)
