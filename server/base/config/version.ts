// The versions in the manifest of this package, which is read both from source and when built.
import { createRequire } from 'node:module'

interface Manifest {
  readonly version: string
  readonly engines: { readonly node: string }
}

const manifest = (): Manifest => createRequire(import.meta.url)('varve/package.json')

export function version(): string {
  return manifest().version
}

export function nodeVersionMin(): string {
  return manifest().engines.node.replace('>=', '')
}
