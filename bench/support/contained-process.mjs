// The child process of contained.mjs. Its argument is the URL of the module. A call that fails ends the process.

process.on('message', async ({ name, argument }) => {
  const functions = await import(process.argv[2])
  process.send({ result: await functions[name](argument) })
})
process.on('disconnect', () => process.exit(1))
