// Fails unless the Dockerfile pins its base image by a digest. Publishing depends on it.
//
//   node scripts/check-digest.mjs [Dockerfile]
import { readFileSync } from 'node:fs'
import { helpIfAsked } from './support/help.mjs'
import { inRoot } from './support/project.mjs'

helpIfAsked(import.meta.url)
const [path = inRoot('Dockerfile')] = process.argv.slice(2)

for (const image of new Set(readFileSync(path, 'utf8').match(/(?<=^FROM )\S+/gm))) {
  if (/@sha256:[0-9a-f]{64}$/.test(image)) continue
  const [tag] = image.split('@')
  console.error(
    `The base image ${tag} has no digest. Write ${tag}@<digest> after each FROM of the Dockerfile. This command prints it in the line "Digest":\n` +
      `  docker buildx imagetools inspect ${tag}`
  )
  process.exitCode = 1
}
