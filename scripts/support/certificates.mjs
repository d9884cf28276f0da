// Makes certificates for scripts, with the code of `varve certs`.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { inRoot, run } from './project.mjs'

/** Writes cert.pem and key.pem for the hosts, and ca.pem and ca-key.pem unless they exist. */
export function makeCertificates(directory, hosts) {
  // The addon is not needed, so this works on a machine without a compiler.
  if (run(process.execPath, [inRoot('scripts', 'setup.mjs'), 'packages', 'modules']) !== 0)
    throw new Error('The TypeScript did not compile; see above.')
  const { certify } = createRequire(import.meta.url)('../../dist/server/cli/certificates/directory.js')
  // Only `deploy.sh apply` renews the certificate on EC2, and a cluster may run for years without it.
  certify(directory, { hosts, days: 3650 })
}

/** Runs the block of docs/deploy/ that makes the folder `name`, in the directory `cwd`. */
export function makeDocumentedCertificates(name, cwd) {
  const pages = ['docker.md', 'kubernetes.md'].map((page) => readFileSync(inRoot('docs', 'deploy', page), 'utf8'))
  const blocks = pages.join('').split(/```(?:sh)?\n/)
  const block = blocks.find((text) => text.startsWith(`npx --no-install varve certs ${name} `))
  const args = [
    block.replaceAll('npx --no-install varve', '"$0" "$1"'),
    process.execPath,
    inRoot('dist', 'server', 'cli.js')
  ]
  execFileSync('bash', ['--norc', '-ec', ...args], { cwd })
}
