// The version of this package, read from its manifest both from source and when built.
import { createRequire } from 'node:module'

export function version(): string {
  const manifest = createRequire(import.meta.url)('varve/package.json') as { readonly version: string }
  return manifest.version
}
