/** Collects the TypeScript declarations of a schema's named types. */

const IDENTIFIER = /^[A-Za-z_$][\w$]*$/
const MODULE = "'sluice/serde'"
const IMPORTED = ['Decimal', 'Timestamp', 'Value'] as const

export interface Member {
  readonly name: string
  readonly type: string
  readonly optional?: boolean
  readonly doc?: string | undefined
}

export class Declarations {
  readonly #rootName: string
  readonly #names = new Map<object, string>()
  /** The last suffix of each name in use. */
  readonly #taken = new Map<string, number>([...IMPORTED, 'Buffer'].map((name) => [name, 1]))
  readonly #pending: (() => string)[] = []
  readonly #imports = new Set<string>()

  constructor(rootName: string) {
    this.#rootName = this.#reserve(rootName)
  }

  /** The name of a type that `sluice/serde` exports. */
  imported(name: (typeof IMPORTED)[number]): string {
    this.#imports.add(name)
    return name
  }

  /** Declares `type` once and returns its name. `body` runs later, so recursive types need no recursion here. */
  named(type: object, preferredName: string | undefined, body: () => string, doc?: string): string {
    const known = this.#names.get(type)
    if (known) return known
    const name = preferredName === undefined ? this.#rootName : this.#reserve(preferredName)
    this.#names.set(type, name)
    this.#pending.push(() => `${comment(doc)}export type ${name} = ${body()}\n`)
    return name
  }

  /** Declares `type` under the name that the user chose. */
  root(type: object, body: () => string, doc?: string): string {
    return this.named(type, undefined, body, doc)
  }

  print(): string {
    const blocks: string[] = []
    // A body may append to the list.
    for (const declaration of this.#pending) blocks.push(declaration())
    const imports = IMPORTED.filter((name) => this.#imports.has(name))
    if (imports.length > 0) blocks.unshift(`import type { ${imports.join(', ')} } from ${MODULE}\n`)
    return blocks.join('\n')
  }

  /** PascalCase also avoids TypeScript's keywords. */
  #reserve(preferredName: string): string {
    const words = preferredName
      .split(/[^A-Za-z0-9_]+/)
      .map((word) => word.charAt(0).toUpperCase() + word.slice(1))
    const base = words.join('').replace(/^(?=\d|$)/, 'Type')
    let name = base
    while (this.#taken.has(name)) {
      const suffix = (this.#taken.get(base) as number) + 1
      this.#taken.set(base, suffix)
      name = `${base}${suffix}`
    }
    this.#taken.set(name, 1)
    return name
  }
}

/** `rest` is the type of all other properties. */
export function objectType(members: readonly Member[], rest?: string): string {
  const lines = members.map(
    ({ name, type, optional, doc }) =>
      `${comment(doc)}${IDENTIFIER.test(name) ? name : stringLiteral(name)}${optional ? '?' : ''}: ${type}`,
  )
  if (rest !== undefined || lines.length === 0) lines.push(`[key: string]: ${rest ?? 'never'}`)
  if (members.length === 0 && !rest?.includes('\n')) return `{ ${lines[0]} }`
  return `{\n  ${lines.join('\n').replaceAll('\n', '\n  ')}\n}`
}

export function unionType(types: readonly string[]): string {
  return types.length === 0 ? 'never' : [...new Set(types)].join(' | ')
}

export function arrayType(items: string): string {
  return /^\w+(\[\])*$/.test(items) ? `${items}[]` : `(${items})[]`
}

export function stringLiteral(text: string): string {
  return /^[\w .-]*$/.test(text) ? `'${text}'` : JSON.stringify(text)
}

/** A schema's documentation must not end the comment, or it would become code. */
function comment(doc: string | undefined): string {
  return doc
    ? `/** ${doc
        .replace(/[\s\p{Cc}]+/gu, ' ')
        .trim()
        .replaceAll('*/', '* /')} */\n`
    : ''
}
