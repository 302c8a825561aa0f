/** Parses cluster files into values that know their lines. JSON is read as the subset of YAML that it is. */

import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseAllDocuments,
  visit,
} from 'yaml'
import { messageOf } from '../../common/errors.ts'
import { decodeText } from '../../common/text-file.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import { blankComments } from '../../serde/schema-text.ts'
import { readSource } from '../context.ts'
import { FileValue, type Origin, type Path } from './file-value.ts'
import type { Mistakes } from './mistakes.ts'

export interface ClusterFile {
  /** One for each document that is not empty. */
  readonly roots: readonly FileValue[]
  /** YAML stays valid when it is cut off between two entries, unless it has to end with a marker or a brace. */
  readonly hasExplicitEnd: boolean
}

const FILE_BYTES_MAX = 32 * 1_024 ** 2
const TOTAL_LENGTH_MAX = 2 * FILE_BYTES_MAX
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
    return decodeText(Buffer.concat(chunks)).replace(/\r+\n?/g, '\n')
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
  return { offset: error.pos[0], message: error.message.replace(/\b: .*/s, '') }
}

/** Leaves YAML as it is, where `//` can be part of a value without quotes. */
function withoutJsonComments(text: string): string {
  if (!/^\s*[{/]/.test(text)) return text
  try {
    const blanked = blankComments(text)
    JSON.parse(blanked.replace(/,(?=\s*[\]}])/g, ''))
    return blanked
  } catch {
    // The YAML parser reports the mistake, if there is one.
    return text
  }
}

/** A value behind an alias has the offset of the alias. */
function offsetOf(document: Document.Parsed, path: Path): number {
  let node: unknown = document.contents
  let offset = isNode(node) ? node.range?.[0] : 0
  for (const key of path) {
    const pair = isMap(node)
      ? node.items.find((item) => isScalar(item.key) && item.key.value === key)
      : undefined
    node = isSeq(node) ? node.items[Number(key)] : pair?.value
    const start = pair?.key ?? node
    if (isNode(start)) offset = start.range?.[0]
  }
  return offset ?? 0
}

function hasExplicitEnd(documents: readonly Document.Parsed[]): boolean {
  const last = documents.at(-1)
  return (
    last?.directives.docEnd ||
    (documents.length === 1 && isMap(last?.contents) && last.contents.flow === true)
  )
}

/** Null after a mistake. */
function parseFile(name: string, text: string, mistakes: Mistakes): ClusterFile | null {
  const lineCounter = new LineCounter()
  const lineAt = (offset: number): number => Math.max(1, lineCounter.linePos(offset).line)
  const documents: Document.Parsed[] = parseAllDocuments(text, {
    // Every scalar stays text, so 007, no and 9223372036854775807 arrive as they were written.
    schema: 'failsafe',
    customTags: ['null'],
    merge: true,
    lineCounter,
    prettyErrors: false,
  })

  const [problem] = documents.flatMap((document) => syntaxProblemOf(document) ?? [])
  if (problem !== undefined) {
    const line = lineAt(problem.offset)
    const lineText = text.split('\n')[line - 1] ?? ''
    const advice = SYNTAX_ADVICE.find(([pattern]) => pattern.test(lineText))?.[1]
    mistakes.add(name, line, advice ?? problem.message)
    return null
  }

  const rootOf = (document: Document.Parsed): FileValue => {
    const origin: Origin = {
      directory: /^.*[/\\]/s.exec(name)?.[0] ?? './',
      placeOf: (path) => `${name}:${lineAt(offsetOf(document, path))}`,
      report: (path, message) => mistakes.add(name, lineAt(offsetOf(document, path)), message),
    }
    return new FileValue(document.toJS({ mapAsMap: true, maxAliasCount: ALIASES_MAX }), [], origin)
  }
  // Templates leave empty documents behind. An empty file is what a failed generator leaves.
  const roots = documents.map(rootOf).filter(({ isEmpty }) => !isEmpty)
  if (roots.length > 0) return { roots, hasExplicitEnd: hasExplicitEnd(documents) }

  mistakes.add(name, 1, 'the file is empty, but must be keys with values, written as "key: value"')
  return null
}

/** Leaves out the files whose mistakes it reports. */
export async function readClusterFiles(
  terminal: Terminal,
  paths: readonly string[],
  mistakes: Mistakes,
): Promise<ClusterFile[]> {
  const files: ClusterFile[] = []
  let totalLength = 0
  for (const path of paths) {
    const name = path === '-' ? 'standard input' : path
    const text = await readText(terminal, path, name)
    totalLength += text.length
    if (totalLength > TOTAL_LENGTH_MAX) throw new Error('the files have more than 64 MiB together')

    try {
      const file = parseFile(name, withoutJsonComments(text), mistakes)
      if (file !== null) files.push(file)
    } catch (error) {
      throw new Error(`${name}: ${messageOf(error)}`)
    }
  }
  return files
}
