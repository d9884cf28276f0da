// Rewrites the code of a bundle into forms that V8 runs faster.
//
// - Names become constants. V8 compiles the value of a constant into the code that uses it. It has to load and check a
//   variable or a property at each use, and cannot reduce `instanceof` of one to a comparison.
// - `const [a, b] = [x, y]` becomes `const a = x, b = y`. The bytecode of the first form iterates over an array, and is
//   so long that V8 does not inline its function.

/** `code` is the output of rolldown. The modules for which `isEager` holds are loaded with the bundle. */
export async function rewritten(code, isEager) {
  const plain = await withPlainDeclarations(code)
  // The global `Buffer` is a getter.
  return `const { Buffer } = globalThis;\n${withConstantImports(withConstantClasses(plain), isEager)}`
}

async function withPlainDeclarations(code) {
  const { parseAstAsync } = await import('rolldown/parseAst')
  const starts = [...code.matchAll(/(?<=\b(const|let) )\[[\w$, ]+\] = \[/g)].map(({ index }) => index)
  if (starts.length === 0) return code
  const program = await parseAstAsync(code)
  const textOf = ({ start, end }) => code.slice(start, end)
  let [result, done] = ['', 0]
  for (const start of starts) {
    const declarator = declaratorAt(program, start)
    if (start < done || declarator === undefined || !isPairwise(declarator)) continue
    const pairs = declarator.id.elements.map(({ name }, i) => `${name} = (${textOf(declarator.init.elements[i])})`)
    result += code.slice(done, start) + pairs.join(', ')
    done = declarator.end
  }
  return result + code.slice(done)
}

function declaratorAt(node, position) {
  if (node.type === 'VariableDeclarator' && node.start === position) return node
  const inner = Object.values(node)
    .flat()
    .find((child) => child?.start <= position && position < child.end)
  return inner && declaratorAt(inner, position)
}

const isPairwise = ({ id, init }) =>
  init.type === 'ArrayExpression' &&
  id.elements.length === init.elements.length &&
  [...id.elements, ...init.elements].every((element) => element !== null && element.type !== 'SpreadElement')

const withConstantClasses = (code) => code.replace(/^var (?=[\w$]+ = class\b)/gm, 'const ')

/** Replaces `module.name` by a constant `module$name`. */
function withConstantImports(code, isEager) {
  const imports = [...code.matchAll(/^let ([\w$]+) = require\("([^"]+)"\);$/gm)].filter(([, , id]) => isEager(id))
  const used = new Map(imports.map(([, module]) => [module, new Set()]))
  let result = code.replace(/(?<![\w$])([\w$]+_ts)\.([\w$]+)/g, (member, module, name) =>
    used.get(module)?.add(name) ? `${module}$${name}` : member
  )
  for (const [line, module, id] of imports) {
    const names = [...used.get(module)].map((name) => `${name}: ${module}$${name}`)
    result = result.replace(line, () => `const { ${names.join(', ')} } = require("${id}");`)
  }
  return result
}
