/**
 * Joins what one declaration file exports, and the declarations that those refer to, into a single module.
 *
 * Programs for kafkajs need that form. They merge fields into its interfaces with `declare module`, use the members of its
 * enums as types, and compile with TypeScript 4, which cannot import from a `.ts` path.
 */
import { readFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { parseSync } from 'rolldown/utils'

/** The field that names another declaration, by the type of its node. */
const REFERENCE_FIELDS = {
  ClassDeclaration: 'superClass',
  TSClassImplements: 'expression',
  TSInterfaceHeritage: 'expression',
  TSTypeQuery: 'exprName',
  TSTypeReference: 'typeName',
}

const nameOf = (node) => (node.declarations?.[0] ?? node).id?.name

function* descendantsOf(node) {
  yield node
  for (const child of Object.values(node).flat()) if (child?.type) yield* descendantsOf(child)
}

class Module {
  #cache

  constructor(file, cache = new Map()) {
    this.file = file
    this.text = readFileSync(file, 'utf8')
    const { program, comments, errors } = parseSync(file, this.text)
    if (errors.length > 0) throw new Error(`Cannot parse ${file}: ${errors[0].message}`)
    this.body = program.body
    // The first comment describes the file.
    this.comments = comments.filter(({ start, type }) => start > 0 && type === 'Block')
    this.#cache = cache
  }

  imported({ value: path }) {
    const file = resolve(dirname(this.file), path.replace(/\.[jt]s$/, '.d.ts'))
    if (!this.#cache.has(file)) this.#cache.set(file, new Module(file, this.#cache))
    return this.#cache.get(file)
  }

  exportedNames() {
    return this.body.flatMap(({ type, source, declaration, specifiers }) => {
      if (type === 'ExportAllDeclaration') return this.imported(source).exportedNames()
      if (type !== 'ExportNamedDeclaration') return []
      return declaration ? nameOf(declaration) : specifiers.map(({ exported }) => exported.name)
    })
  }

  /** Returns `{ module, statements }`, `{ namespace }` or `{ external }`, and nothing for a global or a type parameter. */
  find(name) {
    const statements = this.body.filter((statement) => nameOf(statement.declaration ?? statement) === name)
    if (statements.length > 0) return { module: this, statements }

    for (const { type, source, specifiers } of this.body) {
      if (type === 'ExportAllDeclaration' && this.imported(source).exportedNames().includes(name))
        return this.imported(source).find(name)

      const specifier = source && specifiers?.find(({ exported, local }) => (exported ?? local).name === name)
      if (!specifier) continue
      if ((specifier.imported ?? specifier.local).name !== name)
        throw new Error(`${this.file} must not rename the public type ${name}`)
      if (!source.value.startsWith('.')) return { external: source.value }
      if (specifier.type === 'ImportNamespaceSpecifier') return { namespace: this.imported(source) }
      return this.imported(source).find(name)
    }
  }

  docOf({ start }) {
    const comment = this.comments.findLast(({ end }) => end <= start)
    return comment && this.text.slice(comment.end, start).trim() === ''
      ? this.text.slice(comment.start, start)
      : ''
  }
}

/** The source has no enums. It writes one as a constant of numbers and a type of the same name. */
function enumOf(name, statements) {
  const [constant, alias] = statements.map(({ declaration }) => declaration)
  const members = constant?.declarations?.[0].id.typeAnnotation?.typeAnnotation.members
  const numberOf = (member) => member.typeAnnotation?.typeAnnotation.literal?.value
  if (!alias || !members?.every((member) => typeof numberOf(member) === 'number')) return null
  const lines = members.map((member) => `    ${member.key.name} = ${numberOf(member)},\n`)
  return `declare enum ${name} {\n${lines.join('')}}`
}

/** Returns the node's text without module qualifiers, and calls `include` for each name that it refers to. */
function print(module, root, include) {
  const omitted = []
  for (const node of descendantsOf(root)) {
    const reference = node[REFERENCE_FIELDS[node.type]]
    const namespace = reference?.left && module.find(reference.left.name)?.namespace
    if (namespace) {
      omitted.push([reference.start, reference.right.start])
      include(namespace, reference.right.name)
    } else if (reference) {
      include(module, (reference.left ?? reference).name)
    } else if (node.type === 'TSImportType') {
      omitted.push([node.start, node.qualifier.start])
      include(module.imported(node.source), node.qualifier.name)
    } else if (node.key?.type === 'PrivateIdentifier' || node.accessibility === 'private') {
      // A private member would make the class nominal, and a test's fake could not take its place.
      omitted.push([node.start, node.end])
    }
  }

  let text = ''
  let position = root.start
  for (const [start, end] of omitted.sort(([a], [b]) => a - b)) {
    text += module.text.slice(position, start)
    position = end
  }
  return (text + module.text.slice(position, root.end)).replace(/\n +\n/g, '\n')
}

/** A declaration in `entryFile` replaces every other of the same name. All must lie in that file's directory or below. */
export function flattenDeclarations(entryFile) {
  const entry = new Module(entryFile)
  const origins = new Map()
  const imports = []
  const declarations = []

  function include(referrer, name) {
    const { module, statements, external } =
      (entry.find(name)?.module === entry ? entry : referrer).find(name) ?? {}
    const origin = external ?? module?.file
    if (origin === undefined || origins.get(name) === origin) return
    if (origins.has(name)) throw new Error(`${origin} and ${origins.get(name)} both declare a public ${name}`)
    origins.set(name, origin)

    if (external) return void imports.push(`import type { ${name} } from '${external}';`)
    if (!origin.startsWith(dirname(entryFile)))
      throw new Error(`${referrer.file} exposes ${name} of ${origin}`)

    // Helper types are exported too, because a program that emits declarations must be able to name what it infers.
    const add = (statement, text) => declarations.push(`${module.docOf(statement)}export ${text}`)
    const asEnum = enumOf(name, statements)
    if (asEnum) add(statements[0], asEnum)
    else
      for (const statement of statements)
        add(statement, print(module, statement.declaration ?? statement, include))
  }

  for (const name of entry.exportedNames()) include(entry, name)
  return `${['/// <reference types="node" />', imports.join('\n'), ...declarations].join('\n\n')}\n`
}
