/** Parses a cluster file, and collects its mistakes with their lines. JSON is read as the subset of YAML that it is. */
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  visit,
} from 'yaml'
import { messageOf } from '../../common/errors.ts'
import { decodeProperties } from '../../common/properties.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { readSource } from '../context.ts'
import { countOf } from '../output.ts'
import { FileValue, type Path } from './file-value.ts'

const FILE_BYTES_MAX = 32 * 1_024 ** 2
const MISTAKES_SHOWN_MAX = 20
/** The parser's default of 100 is too low for topics that share their configs. */
const ALIASES_MAX = 100_000

/** By the text of the line, for the cases in which the parser's message does not name the cause. */
const SYNTAX_ADVICE = [
  [/(?! )\p{Zs}/u, 'replace the no-break space with an ordinary one'],
  [/^\s*```/, "remove Markdown's code fence"],
  [/^\s*\/[/*]/, 'start a comment with #'],
] as const

async function readText(terminal: Terminal, path: string, name: string): Promise<string> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of readSource(terminal, path)) {
    size += chunk.length
    if (size > FILE_BYTES_MAX) throw new Error(`${name} has more than 32 MiB; split it into several files`)
    chunks.push(chunk)
  }

  try {
    return decodeProperties(Buffer.concat(chunks))
      .replace(/^\uFEFF+/, '')
      .replace(/\r+\n?/g, '\n')
  } catch (error) {
    throw new Error(`${name}: ${messageOf(error)}`)
  }
}

/** Only the first, because later ones mostly follow from it. It quotes nothing, since the text could be a password. */
function syntaxProblemOf(document: Document.Parsed): { offset: number; message: string } | null {
  const anchors = new Set<string>()
  const unresolved: number[] = []
  visit(document, {
    Node(_, node) {
      if (isAlias(node) && !anchors.has(node.source)) unresolved.push(node.range?.[0] ?? 0)
      if (node.anchor !== undefined) anchors.add(node.anchor)
    },
  })
  const [offset] = unresolved
  if (offset !== undefined)
    return { offset, message: 'write "*" in quotes; without them it refers to an anchor' }

  const [error] = [...document.errors, ...document.warnings]
  if (error === undefined) return null
  const message =
    error.code === 'MULTIPLE_DOCS'
      ? 'a second document starts here; merge the two'
      : error.message.replace(/\b: .*/s, '')
  return { offset: error.pos[0], message }
}

export class ClusterFile {
  readonly #name: string
  readonly #lines = new LineCounter()
  readonly #document: Document.Parsed
  readonly #mistakes: { readonly line: number; readonly message: string }[] = []

  static async read(terminal: Terminal, path: string): Promise<ClusterFile> {
    const name = path === '-' ? 'standard input' : path
    return new ClusterFile(name, await readText(terminal, path, name))
  }

  private constructor(name: string, text: string) {
    this.#name = name
    this.#document = parseDocument(text, {
      // Every scalar stays text, so 007, no and 9223372036854775807 arrive as they were written.
      schema: 'failsafe',
      customTags: ['null'],
      merge: true,
      lineCounter: this.#lines,
      prettyErrors: false,
    })

    const problem = syntaxProblemOf(this.#document)
    if (problem === null) return

    const { line } = this.#lines.linePos(problem.offset)
    const lineText = text.split('\n')[line - 1] ?? ''
    const advice = SYNTAX_ADVICE.find(([pattern]) => pattern.test(lineText))?.[1]
    this.#mistakes.push({ line, message: advice ?? problem.message })
    this.throwIfMistaken()
  }

  /** YAML stays valid when it is cut off between two entries, unless it has to end with a marker or a brace. */
  get hasExplicitEnd(): boolean {
    const { contents, directives } = this.#document
    return directives.docEnd || (isMap(contents) && contents.flow === true)
  }

  root(): FileValue {
    const report = (path: Path, message: string): void => {
      this.#mistakes.push({ line: this.#lineOf(path), message })
    }
    try {
      return new FileValue(this.#document.toJS({ mapAsMap: true, maxAliasCount: ALIASES_MAX }), [], report)
    } catch (error) {
      throw new Error(`${this.#name}: ${messageOf(error)}`)
    }
  }

  throwIfMistaken(): void {
    if (this.#mistakes.length === 0) return
    const lines = this.#mistakes
      .sort((a, b) => a.line - b.line)
      .slice(0, MISTAKES_SHOWN_MAX)
      .map(({ line, message }) => `${this.#name}:${line}: ${message}`)
    const headline = `found ${countOf(this.#mistakes.length, 'mistake')}, and changed nothing`
    throw new Error([headline, ...lines].join('\n'))
  }

  /** A value behind an alias has the line of the alias. */
  #lineOf(path: Path): number {
    let node: unknown = this.#document.contents
    let offset = isNode(node) ? node.range?.[0] : 0
    for (const key of path) {
      const pair = isMap(node)
        ? node.items.find((item) => isScalar(item.key) && item.key.value === key)
        : undefined
      node = isSeq(node) ? node.items[Number(key)] : pair?.value
      const start = pair?.key ?? node
      if (isNode(start)) offset = start.range?.[0]
    }
    return Math.max(1, this.#lines.linePos(offset ?? 0).line)
  }
}
