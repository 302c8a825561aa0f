/** Reads the declaration files that tsc emits, and follows names through their imports and exports. */
import { readFileSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { type ESTree, parseSync } from 'rolldown/utils'

export interface Module {
  readonly file: string
  readonly text: string
  readonly body: ESTree.Program['body']
  readonly comments: readonly ESTree.Span[]
}

/** A name's statements in one module. An overloaded function has several. */
export interface Declaration {
  readonly name: string
  readonly module: Module
  readonly statements: readonly { readonly start: number; readonly node: ESTree.Node }[]
}

/** The doc comment that ends just before `position`, as Markdown. */
export function docBefore({ text, comments }: Module, position: number): string {
  const comment = comments.findLast(({ end }) => end <= position)
  if (!comment || text.slice(comment.end, position).trim() !== '') return ''
  return text
    .slice(comment.start + '/**'.length, comment.end - '*/'.length)
    .replace(/^ *\* ?/gm, '')
    .trim()
}

function declaredName(node): string | undefined {
  return (node.type === 'VariableDeclaration' ? node.declarations[0].id : node.id)?.name
}

export class Declarations {
  readonly #modules = new Map<string, Module>()
  readonly #directory: string
  readonly #sourceDirectory: string

  constructor(directory: string, sourceDirectory: string) {
    this.#directory = directory
    this.#sourceDirectory = sourceDirectory
  }

  module(file: string): Module {
    let module = this.#modules.get(file)
    if (!module) {
      const text = readFileSync(file, 'utf8')
      const { program, comments, errors } = parseSync(file, text)
      if (errors.length > 0) throw new Error(`Cannot parse ${file}: ${errors[0].message}`)

      // The comment that starts a source file describes the file, but tsc may print it right above the first declaration.
      const sourceFile = resolve(this.#sourceDirectory, relative(this.#directory, file)).replace(
        /\.d\.ts$/,
        '.ts',
      )
      const source = readFileSync(sourceFile, 'utf8')
      const docs = comments.filter(({ start, end }) => !source.startsWith(text.slice(start, end)))
      module = { file, text, body: program.body, comments: docs }
      this.#modules.set(file, module)
    }
    return module
  }

  /** `isTypeOnly` marks a class that users receive, but cannot construct. */
  exportsOf(module: Module): { name: string; isTypeOnly: boolean }[] {
    return module.body.flatMap((statement) => {
      if (statement.type === 'ExportAllDeclaration') throw new Error(`${module.file}: name each export`)
      if (statement.type !== 'ExportNamedDeclaration') return []
      if (statement.declaration) return [{ name: declaredName(statement.declaration), isTypeOnly: false }]
      return statement.specifiers.map(({ exported, exportKind }) => ({
        name: exported.name,
        isTypeOnly: statement.exportKind === 'type' || exportKind === 'type',
      }))
    })
  }

  /** Null for a global, a type parameter or a name from another package. */
  find(module: Module, name: string): Declaration | null {
    const statements = module.body
      .map((statement) => ({ start: statement.start, node: statement.declaration ?? statement }))
      .filter(({ node }) => declaredName(node) === name)
    if (statements.length > 0) return { name, module, statements }

    for (const { source, specifiers } of module.body) {
      const specifier = specifiers?.find(({ exported, local }) => (exported ?? local).name === name)
      if (specifier && source)
        return this.findIn(module, source.value, (specifier.imported ?? specifier.local).name)
    }
    return null
  }

  findIn(importer: Module, path: string, name: string): Declaration | null {
    if (!path.startsWith('.')) return null
    return this.find(this.module(resolve(dirname(importer.file), path.replace(/\.[jt]s$/, '.d.ts'))), name)
  }
}
