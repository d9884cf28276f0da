// A preload that gives each reactor three further threads, and lets them send even a single reply.
'use strict'

const { dlopen } = process

process.dlopen = function (module, ...rest) {
  dlopen.call(this, module, ...rest)
  const { openReactor, ioThreadCounts } = module.exports
  if (ioThreadCounts === undefined) return
  const exported = Object.getOwnPropertyDescriptors(module.exports)
  exported.openReactor.value = (callback) => openReactor(callback, 3, 1)
  module.exports = Object.defineProperties({}, exported)
}
