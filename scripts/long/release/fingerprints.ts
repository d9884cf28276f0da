// The fingerprint of a step is a hash of all that decides its result: the built code, the addon, and the files that the
// step uses. JavaScript and TypeScript count without their comments.
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { parseSync } from 'rolldown/utils'
import type { Step } from './plan.mjs'

const built = ['dist/**/*.{js,cjs,ts,cts,wasm,css,html,svg}', 'native/*.{cjs,cts}', 'build/Release/varve.node']
/** The build stands for these. They count only for a step that names them from the root on, as most mutants do. */
const isSource = (path: string): boolean => /^(lib|server)\/.*\.ts$/.test(path)
/** These choose and order the steps. */
const lists = /^test\/(tiers\.mjs|times\.json|skips\.txt)$/

/**
 * A file of an area counts for a step that names it. The whole area counts if a string in the step's code matches
 * `namedBy`, such as 'docs' in a test that reads that folder. A file belongs to the first area that has it. The files
 * outside of all areas count for every step.
 */
const areas: readonly { readonly files: RegExp; readonly namedBy?: RegExp }[] = [
  { files: /\.md$|^docs\/|^bench\/results\//, namedBy: /\.md\b|^docs(\/|$)/ },
  { files: /^(test\/)?native(-binding)?\/|^CMakeLists\.txt$/, namedBy: /^(test\/)?native\/?$/ },
  { files: /^bench\//, namedBy: /^bench(\/|$)/ },
  { files: /^scripts\//, namedBy: /^scripts\/?$/ },
  { files: /^\.(ci|github)\//, namedBy: /^\.(ci|github)\b/ },
  { files: /^test\/(?!fixtures\/).*\.(ts|json)$/ }
]

const isModule = (path: string): boolean => /\.[cm]?[jt]s$/.test(path)
/** Tests read these comments: the expected output of an example, and directives. */
const isRead = (path: string, comment: string): boolean =>
  path.startsWith('examples/') || /^ (@ts-|asan:)/.test(comment)
/** Each bundle and the loader have the hash of the bundle's sources, which follows their comments. */
const hashOfSources = /^(exports\.hash =| {2}'[\w-]+':) '[0-9a-f]{16}'/gm

function withoutComments(path: string, text: string): string {
  let code = ''
  let position = 0
  for (const { start, end, value } of parseSync(path, text).comments) {
    if (isRead(path, value)) continue
    code += text.slice(position, start).replace(/ +$/, '')
    const fillsItsLines = (code === '' || code.endsWith('\n')) && text[end] === '\n'
    position = fillsItsLines ? end + 1 : end
  }
  return (code + text.slice(position)).replace(hashOfSources, '')
}

export class Fingerprints {
  readonly #root: string
  readonly #files: readonly string[]
  readonly #common: string
  readonly #codes = new Map<string, string>()
  readonly #hashes = new Map<string, string>()
  readonly #named = new Map<string, string[]>()

  /** `root` is a built clone. */
  constructor(root: string) {
    this.#root = root
    const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
    this.#files = execFileSync('git', args, { cwd: root, encoding: 'utf8' })
      .split('\0')
      .filter((path) => path !== '' && !isSource(path) && !lists.test(path) && existsSync(join(root, path)))
    const ofVitest = this.#withNamed(this.#namedIn('vitest.config.ts').filter((path) => !path.endsWith('.test.ts')))
    const forAll = [...this.#files.filter((path) => areaOf(path) === undefined), ...ofVitest]
    this.#common = process.version + this.#hashOfAll([...globSync(built, { cwd: root }), ...forAll])
  }

  of({ args, tagged }: Step): string {
    return hash('sha256', JSON.stringify([this.#common, args, tagged, this.#hashOfAll(this.filesOf(args))]))
  }

  /** The files that count for a step with these arguments of Node.js, besides those that count for all. */
  filesOf(args: readonly string[]): string[] {
    const isGiven = (path: string): boolean =>
      args.some((word) => path === word || (word.endsWith('/') && path.startsWith(word)))
    const named = this.#withNamed(this.#files.filter(isGiven))
    const strings = named.flatMap((path) => this.#stringsOf(path)).filter((text) => !text.startsWith('../'))
    const used = areas.filter(({ namedBy }) => strings.some((text) => namedBy?.test(text)))
    const ofAreas = this.#files.filter((path) => used.some((area) => area === areaOf(path)))
    return this.#withNamed([...named, ...ofAreas])
  }

  /** Adds the files that these name, directly or not. */
  #withNamed(paths: readonly string[]): string[] {
    const all = new Set(paths)
    for (const path of all) for (const named of this.#namedIn(path)) all.add(named)
    return [...all]
  }

  /** A name that does not lead from the module to a file, as in `join(folder, 'child.ts')`, stands for all that end with it. */
  #namedIn(path: string): string[] {
    return this.#named.getOrInsertComputed(path, () =>
      this.#stringsOf(path)
        .flatMap((text) => text.match(/[\w./-]+\.(?:[cm]?[jt]s|json|cc|sh|py|tcl|txt)\b/g) ?? [])
        .flatMap((name) => {
          if (isSource(name)) return existsSync(join(this.#root, name)) ? [name] : []
          const beside = posix.join(posix.dirname(path), name)
          if (existsSync(join(this.#root, beside))) return this.#files.includes(beside) ? [beside] : []
          const ending = `/${name.replace(/^[./]*\//, '')}`
          return this.#files.filter((other) => `/${other}`.endsWith(ending))
        })
    )
  }

  #stringsOf(path: string): string[] {
    if (!isModule(path) || isSource(path)) return []
    return [...this.#codeOf(path).matchAll(/(['"`])((?:(?!\1).)*)\1/g)].map((match) => match[2] ?? '')
  }

  #codeOf(path: string): string {
    return this.#codes.getOrInsertComputed(path, () =>
      withoutComments(path, readFileSync(join(this.#root, path), 'utf8'))
    )
  }

  #hashOfAll(paths: readonly string[]): string {
    const hashOf = (path: string): string =>
      hash('sha256', isModule(path) ? this.#codeOf(path) : readFileSync(join(this.#root, path)))
    const lines = paths.toSorted().map((path) => `${path} ${this.#hashes.getOrInsertComputed(path, hashOf)}`)
    return hash('sha256', lines.join('\n'))
  }
}

function areaOf(path: string): (typeof areas)[number] | undefined {
  return areas.find(({ files }) => files.test(path))
}
