// Builds the image of the Dockerfile. VARVE_BASE_IMAGE replaces its base, for an engine that reaches no registry.
import { readFileSync } from 'node:fs'
import { inRoot, run } from './project.mjs'

const dockerfile = readFileSync(inRoot('Dockerfile'), 'utf8')
/** The base is no build argument, because Dependabot updates only an image that stands directly after FROM. */
const pinnedImage = /^FROM (\S+)/m.exec(dockerfile)[1]

export const image = 'varve'
export const baseImage = process.env.VARVE_BASE_IMAGE || pinnedImage

/**
 * Returns whether the build has succeeded.
 *
 * @param {string} context a clone, or an unpacked package
 * @param {string[]} args further options of `docker build`
 */
export function buildImage(context, args = []) {
  const options = { input: dockerfile.replaceAll(pinnedImage, baseImage), stdio: ['pipe', 'inherit', 'inherit'] }
  return run('docker', ['build', '-t', image, '-f', '-', ...args, context], options) === 0
}
