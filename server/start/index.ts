// The public API of varve/server. The two references are explained in client/index.ts.

/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

export type { ConnectionOptions } from './ioredis.ts'
export type { Config, ServeOptions, ServerLogger } from './options.ts'
export { type EmbeddedClientOptions, EmbeddedServer, serve } from './serve.ts'
