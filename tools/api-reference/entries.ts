/** Turns a declaration into what the reference shows of it: its signature, its doc comment and its methods. */
import { type Declaration, docBefore, type Module } from './declarations.ts'

export interface Method {
  readonly name: string
  /** One for each overload. */
  readonly signatures: string[]
  readonly docs: string[]
}

export interface Entry {
  readonly name: string
  readonly isFunction: boolean
  readonly doc: string
  readonly code: string
  readonly methods: readonly Method[]
  /** The names of the classes and interfaces that it extends. */
  readonly bases: readonly string[]
}

const METHOD_NODES = new Set(['MethodDefinition', 'TSAbstractMethodDefinition', 'TSMethodSignature'])

function codeOf(module: Module, start: number, end: number): string {
  return module.text
    .slice(start, end)
    .replace(/^declare /, '')
    .replace(/import\(['"]\.[^)]*\)\./g, '')
    .replace(/;$/gm, '')
    .replace(/^(?: {4})+/gm, (indent) => indent.slice(indent.length / 2))
}

function isPublic(module: Module, member, canConstruct: boolean): boolean {
  if (docBefore(module, member.start).includes('@internal')) return false
  if (member.key?.type === 'PrivateIdentifier' || member.accessibility === 'private') return false
  return canConstruct || !(member.kind === 'constructor' || member.static)
}

function methodsOf(module: Module, members): Method[] {
  const byName = Map.groupBy(members, ({ key, computed }) =>
    computed ? `[${codeOf(module, key.start, key.end)}]` : key.name,
  )
  return [...byName].map(([name, overloads]) => ({
    name,
    signatures: overloads.map(({ start, end }) => codeOf(module, start, end).replaceAll('\n  ', '\n')),
    docs: overloads.map(({ start }) => docBefore(module, start)).filter((doc) => doc !== ''),
  }))
}

/** A property stays in the code block, with its comment. */
function propertyOf(module: Module, { start, end }): string {
  const comment = docBefore(module, start) ? module.comments.findLast((one) => one.end <= start) : undefined
  return `  ${codeOf(module, comment?.start ?? start, end)}\n`
}

export function entryOf({ name, module, statements }: Declaration, canConstruct: boolean): Entry {
  const doc = statements
    .map(({ start }) => docBefore(module, start))
    .filter((text) => text !== '')
    .join('\n\n')
  const { node } = statements[0]

  if (node.type !== 'ClassDeclaration' && node.type !== 'TSInterfaceDeclaration') {
    const code = statements.map((one) => codeOf(module, one.node.start, one.node.end)).join('\n')
    return { name, isFunction: node.type === 'TSDeclareFunction', doc, code, methods: [], bases: [] }
  }

  const members = node.body.body.filter((member) => isPublic(module, member, canConstruct))
  const isMethod = (member) => METHOD_NODES.has(member.type) && member.kind === 'method'
  const head = codeOf(module, node.start, node.body.start).trim()
  const properties = members.filter((member) => !isMethod(member)).map((member) => propertyOf(module, member))
  return {
    name,
    isFunction: false,
    doc,
    code: properties.length > 0 ? `${head} {\n${properties.join('')}}` : head,
    methods: methodsOf(module, members.filter(isMethod)),
    bases: [node.superClass, ...(node.extends ?? []).map(({ expression }) => expression)].flatMap(
      (base) => base?.name ?? [],
    ),
  }
}
