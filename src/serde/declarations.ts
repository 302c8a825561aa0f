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

/** The kinds of value that are encoded from more types than they are decoded as. */
type ConvertedKind = 'bigint' | 'bytes' | 'decimal' | 'timestamp'

export class Declarations {
  readonly #rootName: string
  #names = new Map<object, string>()
  /** Set while the input types are declared. */
  #decodedNames: ReadonlyMap<object, string> | undefined
  /** The last suffix of each name in use. */
  readonly #taken = new Map<string, number>([...IMPORTED, 'Buffer'].map((name) => [name, 1]))
  readonly #pending: (() => string)[] = []
  readonly #blocks: string[] = []
  readonly #imports = new Set<string>()

  constructor(rootName: string) {
    this.#rootName = this.#reserve(rootName)
  }

  /** Whether the types describe what a codec encodes, rather than what it decodes. */
  get isInput(): boolean {
    return this.#decodedNames !== undefined
  }

  /** Completes the decoded types, so that their names do not depend on the input types. */
  beginInputs(): void {
    this.#printPending()
    this.#decodedNames = this.#names
    this.#names = new Map()
  }

  converted(kind: ConvertedKind): string {
    const { isInput } = this
    switch (kind) {
      case 'bigint':
        return isInput ? 'bigint | number' : 'bigint'
      case 'bytes':
        return isInput ? this.#global('Uint8Array') : 'Buffer'
      case 'decimal':
        return `${this.imported('Decimal')}${isInput ? ' | string | number | bigint' : ''}`
      case 'timestamp':
        return `${this.imported('Timestamp')}${isInput ? ` | ${this.#global('Date')} | string` : ''}`
    }
  }

  arrayOf(items: string): string {
    return `${this.isInput ? 'readonly ' : ''}${arrayType(items)}`
  }

  /** A codec treats undefined as absent. */
  optional(member: Member): Member {
    return { ...member, optional: true, type: this.isInput ? `${member.type} | undefined` : member.type }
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
    const decodedName = this.#decodedNames?.get(type)
    const wanted = decodedName === undefined ? preferredName : `${decodedName}Input`
    const name = wanted === undefined ? this.#rootName : this.#reserve(wanted)
    this.#names.set(type, name)
    this.#pending.push(() => `${comment(doc)}export type ${name} = ${body()}\n`)
    return name
  }

  /** Declares `type` under the name that the user chose. */
  root(type: object, body: () => string, doc?: string): string {
    return this.named(type, undefined, body, doc)
  }

  print(): string {
    this.#printPending()
    const imports = IMPORTED.filter((name) => this.#imports.has(name))
    const header = imports.length > 0 ? [`import type { ${imports.join(', ')} } from ${MODULE}\n`] : []
    return [...header, ...this.#blocks].join('\n')
  }

  #printPending(): void {
    // A body may append to the list.
    for (const declaration of this.#pending) this.#blocks.push(declaration())
    this.#pending.length = 0
  }

  /** A schema may have a type of the same name, such as `google.type.Date`. */
  #global(name: string): string {
    return this.#taken.has(name) ? `globalThis.${name}` : name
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
