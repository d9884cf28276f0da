// Patterns that source files must not contain. Each ban names the files that it applies to, and the alternative.
import ts from 'typescript'
import { blank } from './cpp.ts'
import type { SourceFile } from './files.ts'
import { lineAt, parse } from './files.ts'

interface Ban {
  readonly what: string
  readonly pattern: RegExp
  readonly files: RegExp
  readonly except?: RegExp
  readonly instead: string
  /** `code`: searches the file without its comments and literals. `text`: searches the whole file. */
  readonly look: 'code' | 'text'
}

// The only files of the engine that may use the clock, timers and random numbers of the system. All other files receive
// them from their callers, so that the simulator can replace them.
const shells =
  /^lib\/(options\/options|base\/timers|names\/dialling)\.ts$|^server\/cluster\/member\/node\.ts$|^server\/simulation\/production\/time\.ts$/
// The socket between the processes of a shared directory exists only in the real file system.
const localSocket = /^lib\/sharing\/processes\/(channel|socket|socket-file)\.ts$/
const typescript = /\.ts$/
const cpp = /^native\/.*\.(cc|h)$/
// The files of tidy contain the banned patterns as text.
const tidy = /^test\/tidy/

// Commands that fetch a package by its name. `--no-install` makes npx and bunx fail instead.
const fetching = /\b(?:npx|pnpx|bunx|(?:npm|pnpm|yarn|bun|deno)(?: global)? (?:exec|x|dlx|i|install|add))/.source
// Options and other packages, also on continued lines. Prose ends the command at its first punctuation mark.
const otherWords = /(?:(?:[ \t]|\\\n)+(?!--no-install\b)[\w@/=^~:.-]*[\w/-])*?(?:\s|\\\n)+/.source
// The name with or without a version, but not with the path of a tarball.
const ownName = /(?:--package=)?["']?varve(?![\w/-]|\.\w|@(?:\.|\/|file:))/.source
const fromRegistry = new RegExp(`${fetching}${otherWords}${ownName}|\\bnpm:${ownName}`, 'g')

export const bans: readonly Ban[] = [
  {
    what: 'node:fs in the engine',
    pattern: /['"](node:)?fs(\/promises)?['"]/g,
    files: /^lib\//,
    // The addon knows neither the owners nor the modes of files, which temporary directories and copies need. Nor can it
    // watch them, or resolve links.
    // The limits of cgroups are on no disk, and are needed without the addon.
    except: new RegExp(
      `${localSocket.source}|^lib/(base/memory|database/temporary-directory|disk/(access|watch|build-output))\\.ts$`
    ),
    instead: 'lib/disk/fs.ts, the one door to the disk',
    look: 'text'
  },
  {
    what: 'a socket outside the server',
    // 'net' is also the name of a permission.
    pattern: /(?<!permission\?\.has\()['"](node:)?(net|tls|http|https|dgram)['"]/g,
    files: /^lib\//,
    except: new RegExp(`${localSocket.source}|^lib/(backup/buckets/aws/http|names/dialling)\\.ts$`),
    instead: 'server/',
    look: 'text'
  },
  {
    what: 'a clock, timer or randomness in the engine',
    pattern:
      /\bDate\.now\b|\bnew Date\(\)|\bMath\.random\b|\bperformance\.now\b|\bset(Timeout|Interval)\(|(?<!store\.)\brandom(Bytes|Int|UUID)\((?!\w+: )/g,
    files: /^lib\/|^server\/(cluster\/(?!forwarding|shards)|simulation\/)/,
    except: shells,
    instead: 'the clock or random source that is passed in',
    look: 'code'
  },
  {
    what: 'a check of its own whether a user reads all keys',
    pattern: /\bcanAccessRange\([\w.]+, \{\}(, needs\.read)?\)/g,
    files: /^server\//,
    instead: 'readsAllKeys of server/core/auth/access.ts',
    look: 'code'
  },
  {
    what: 'a read that asks only some of the queues of earlier writes',
    pattern: /\bblocked\??\.(beforeRead|force|forceIn)\(|\bwriter\.inOrder\(/g,
    files: /^lib\//,
    except: /^lib\/engine\/write\//,
    instead: 'ReadOrder of lib/engine/write/read-order.ts',
    look: 'code'
  },
  {
    what: 'a public call that drains only the writer',
    pattern: /\bwriter\.drain(Sync)?\(/g,
    files: /^lib\/database\//,
    // These drain it for an estimate, or for calls that have their place in the order already.
    except: /^lib\/database\/(range-reads|limited-clear|served-indexes)\.ts$/,
    instead: 'ReadOrder of lib/engine/write/read-order.ts',
    look: 'code'
  },
  {
    what: 'commander outside the command line',
    pattern: /['"]commander['"]/g,
    files: /^(lib|server)\//,
    except: /^server\/(cli\.ts$|cli\/|tooling\/)/,
    instead: 'a plain function that server/cli/ calls',
    look: 'text'
  },
  {
    what: 'a type check turned off',
    pattern: /@ts-(ignore|nocheck)/g,
    files: /\.(ts|mjs|cjs)$/,
    except: tidy,
    instead: 'a type that fits',
    look: 'text'
  },
  {
    what: 'unfinished work',
    pattern: /\b(FIXME|TODO|XXX|HACK)\b/g,
    files: /\.(ts|mjs|cjs|cc|h|md|txt|yml|yaml|json)$|(^|\/)(Dockerfile|CMakeLists.txt|run)$/,
    except: /^test\/tidy|(^|\/)package-lock\.json$/,
    instead: 'the work itself, or an issue',
    look: 'text'
  },
  {
    what: 'a command that may install the name varve from the npm registry, where it is not this project',
    pattern: fromRegistry,
    files: /./,
    except: tidy,
    instead: '`npx --no-install varve`, or the path of the tarball',
    look: 'text'
  },
  {
    what: 'a test left out or alone',
    pattern: /\.(skip|only|todo|skipIf)\(|\.runIf\((?!\s*(skipUnless|\w+\.isThere)\()/g,
    files: /^test\/.*\.ts$/,
    except: tidy,
    instead: 'runIf(skipUnless(name, condition, reason)) of test/support/skip.ts',
    look: 'code'
  },
  {
    what: 'Node-API outside the binding',
    pattern: /#\s*include\s*[<"](napi|node_api|js_native_api)/g,
    files: cpp,
    except: /^native\/(addon\.cc$|binding\/)/,
    instead: 'native/binding/',
    look: 'text'
  },
  {
    what: 'exceptions',
    pattern: /\b(try\s*\{|catch\s*\(|throw\b)/g,
    files: cpp,
    instead: 'Status',
    look: 'code'
  },
  {
    what: 'raw new or delete in the core',
    pattern: /\bnew\s+[A-Za-z_:]|\bnew\s*\(std::nothrow\)|(?<!=\s*)(?<!operator\s*)\bdelete\b/g,
    files: /^native\/(core|testing)\//,
    except: /^native\/core\/memtable\/arena\./,
    instead: 'std::make_unique, values, or the arena',
    look: 'code'
  },
  {
    what: 'a prefetch that GCC may remove',
    pattern: /\b__builtin_prefetch\([^,;]*\);/g,
    files: /^native\/core\/(block|table|read)\//,
    instead: 'PrefetchAddress or PrefetchBytes of core/util/prefetch.h',
    look: 'code'
  },
  {
    what: 'a header without #pragma once',
    pattern: /^(?![\s\S]*#pragma once)[\s\S]/g,
    files: /^(native|test\/native)\/.*\.h$/,
    instead: '#pragma once',
    look: 'text'
  }
]

// Returns the text of a TypeScript file with spaces in place of comments and literals.
function blankTypescript(file: SourceFile): string {
  const { text } = file
  const source = parse(file)
  const kept = new Array<string>(text.length).fill(' ')
  const keep = (node: ts.Node): void => {
    if (
      ts.isJSDoc(node) ||
      ts.isStringLiteralLike(node) ||
      ts.isTemplateMiddleOrTemplateTail(node) ||
      node.kind === ts.SyntaxKind.TemplateHead
    )
      return
    const children = node.getChildren(source)
    for (const child of children) keep(child)
    if (children.length > 0) return
    for (let i = node.getStart(source); i < node.end; i++) kept[i] = text[i] ?? ' '
  }
  keep(source)
  for (let i = 0; i < text.length; i++) if (text[i] === '\n') kept[i] = '\n'
  return kept.join('')
}

function codeOf(file: SourceFile): string {
  if (typescript.test(file.path)) return blankTypescript(file)
  return cpp.test(file.path) ? blank(file.text) : file.text
}

/** Returns a message for each place in the file that matches a ban. */
export function banFaults(file: SourceFile, table: readonly Ban[] = bans): string[] {
  return table
    .filter((ban) => ban.files.test(file.path) && !ban.except?.test(file.path))
    .flatMap((ban) => {
      // Blanking TypeScript is slow, and it only removes matches.
      if (typescript.test(file.path) && file.text.search(ban.pattern) < 0) return []
      const text = ban.look === 'code' ? codeOf(file) : file.text
      return [...text.matchAll(ban.pattern)].map(
        (match) => `${file.path}:${lineAt(text, match.index)} ${ban.what}: use ${ban.instead}`
      )
    })
}

/** Returns a message for each use of the type `any` in a TypeScript file. */
export function anyFaults(file: SourceFile): string[] {
  const { path, text } = file
  const source = parse(file)
  const faults: string[] = []
  const visit = (node: ts.Node): void => {
    if (node.kind === ts.SyntaxKind.AnyKeyword) {
      faults.push(`${path}:${lineAt(text, node.getStart(source))} any: use unknown, or the type it has`)
    }
    ts.forEachChild(node, visit)
  }
  visit(source)
  return faults
}

const unwrapped = (node: ts.Expression): ts.Expression =>
  ts.isAsExpression(node) || ts.isSatisfiesExpression(node) || ts.isParenthesizedExpression(node)
    ? unwrapped(node.expression)
    : node

/**
 * Returns a message for each declaration such as `const [a, b] = [x, y]`. Its bytecode iterates over an array, and is so
 * long that V8 does not inline its function.
 */
export function pairFaults(file: SourceFile): string[] {
  const source = parse(file)
  const faults: string[] = []
  const visit = (node: ts.Node): void => {
    if (ts.isVariableDeclaration(node) && ts.isArrayBindingPattern(node.name) && node.initializer) {
      const value = unwrapped(node.initializer)
      if (ts.isArrayLiteralExpression(value) && !value.elements.some(ts.isSpreadElement)) {
        const line = lineAt(file.text, node.getStart(source))
        faults.push(`${file.path}:${line} an array that is taken apart at once: use one declaration for each name`)
      }
    }
    ts.forEachChild(node, visit)
  }
  visit(source)
  return faults
}
