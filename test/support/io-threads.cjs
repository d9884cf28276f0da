// A preload with which each server starts three I/O threads at once, and lends them every socket.
'use strict'

globalThis[Symbol.for('varve.io-threads')] = 3
