/**
 * Runs an import: it checks the whole file, and then writes each line at most once.
 *
 * The browser stores the progress before and after each batch, so an import continues after a reload too. A batch whose response was
 * lost is sent again under its number, and gets its first result. If the console no longer knows that, the batch's lines are
 * reported as unconfirmed, and never sent again.
 */
import { rangesText } from '../../../../../formats/amounts.ts'
import { UNKNOWN_IMPORT } from '../../../api/constants.ts'
import type { ImportResult } from '../../../api/records.ts'
import { ApiError, send, urlOf } from '../../lib/api.ts'
import { countOf } from '../../lib/format.ts'
import { CLUSTER_PATH } from '../../lib/location.ts'
import { batchesOf, type Line, linesOfFile } from './import-file.ts'

export interface ImportTopic {
  readonly name: string
  readonly topicId: string
}

/** The lines below `nextLine` are taken, except for the `unsent` ones. A taken line is written, unconfirmed or in flight. */
export interface ImportProgress {
  readonly topicId: string
  readonly fileName: string
  readonly keepPartition: boolean
  readonly nextLine: number
  readonly unsent: readonly number[]
  readonly unconfirmed: readonly number[]
  readonly inFlight: {
    readonly id: string
    readonly sequence: number
    readonly lines: readonly number[]
  } | null
  readonly writtenCount: number
  /** Of the taken lines. It recognizes the file also after the user has repaired another line. */
  readonly checksum: number
}

interface ImportOptions {
  readonly topic: ImportTopic
  readonly file: File
  readonly keepPartition: boolean
  /** Forgets an unfinished import. */
  readonly startsOver: boolean
  readonly isCancelled: () => boolean
  readonly onStatus: (text: string) => void
}

/**
 * The error codes with which a session refuses a batch before it writes. Any other failure may follow the write: it comes from a proxy,
 * or the browser has silently repeated the request after a broken connection, and has reached a console that does not know the session.
 */
const REFUSALS: ReadonlySet<number> = new Set([400, 403, 404, 409, 413, 429])

const keyOf = ({ name }: ImportTopic): string => `import ${CLUSTER_PATH}/${name}`

export function unfinishedImport(topic: ImportTopic): ImportProgress | null {
  const progress: ImportProgress | null = JSON.parse(localStorage.getItem(keyOf(topic)) ?? 'null')
  return progress?.topicId === topic.topicId && takenCountOf(progress) > 0 ? progress : null
}

function takenCountOf({ writtenCount, unconfirmed, inFlight }: ImportProgress): number {
  return writtenCount + unconfirmed.length + (inFlight?.lines.length ?? 0)
}

/** Adds lines to a checksum, or removes them from it, in any order. FNV-1a, because `crypto.subtle` needs HTTPS. */
function toggled(checksum: number, lines: readonly Line[]): number {
  return lines.reduce((total, { number, text }) => {
    let hash = Math.imul(0x811c9dc5 ^ number, 0x01000193)
    for (let index = 0; index < text.length; index++)
      hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193)
    return total ^ hash
  }, checksum)
}

function unconfirmedText({ unconfirmed }: ImportProgress): string {
  if (unconfirmed.length === 0) return ''
  return ` It is not known whether these lines were written, and they are not sent again: ${rangesText(unconfirmed)}.`
}

export function progressText(progress: ImportProgress): string {
  const { writtenCount, inFlight } = progress
  const pending =
    inFlight === null ? '' : `, and ${countOf(inFlight.lines.length, 'line')} without a response`
  return `${countOf(writtenCount, 'record')} imported so far${pending}.${unconfirmedText(progress)}`
}

export class ImportRun {
  readonly #options: ImportOptions
  #progress: ImportProgress
  /** As this run has last read or written it. */
  #stored: string | null

  constructor(options: ImportOptions) {
    const { topic, file, keepPartition, startsOver } = options
    this.#options = options
    this.#stored = localStorage.getItem(keyOf(topic))
    const progress = (startsOver ? null : unfinishedImport(topic)) ?? {
      topicId: topic.topicId,
      fileName: file.name,
      nextLine: 1,
      unsent: [],
      unconfirmed: [],
      inFlight: null,
      writtenCount: 0,
      checksum: 0,
    }
    this.#progress = { ...progress, keepPartition }
  }

  /** Resolves to the message of its success. */
  async run(): Promise<string> {
    try {
      await this.#checkFile()
      await this.#repeatInFlight()
      await this.#write()
    } catch (error) {
      const state =
        takenCountOf(this.#progress) === 0
          ? 'Nothing was imported.'
          : `${progressText(this.#progress)} Import the file again to continue: no line is written twice.`
      throw new Error(`${(error as Error).message.replace(/\.$/, '')}. ${state}`)
    }

    this.#store(null)
    const done = `Imported ${countOf(this.#progress.writtenCount, 'record')} into ${this.#options.topic.name}`
    return this.#progress.unconfirmed.length === 0 ? done : `${done}.${unconfirmedText(this.#progress)}`
  }

  async #checkFile(): Promise<void> {
    const { file, onStatus } = this.#options
    const { checksum, fileName } = this.#progress
    const isOpen = this.#openLines()
    let found = 0
    if (takenCountOf(this.#progress) > 0)
      for await (const line of linesOfFile(file)) if (!isOpen(line)) found = toggled(found, [line])
    if (found !== checksum)
      throw new Error(
        `This file lacks lines that were imported from ${fileName}, or has them under other numbers. To omit a line, leave it empty`,
      )

    let isEmpty = takenCountOf(this.#progress) === 0
    for await (const lines of batchesOf(linesOfFile(file), isOpen)) {
      isEmpty = false
      this.#stopIfCancelled()
      onStatus(`Checking line ${lines[0]?.number}…`)
      await this.#post('records/import-check', { lines })
    }
    if (isEmpty) throw new Error('The file has no records')
  }

  async #repeatInFlight(): Promise<void> {
    const { inFlight } = this.#progress
    if (inFlight === null) return
    const numbers = new Set(inFlight.lines)
    const lines: Line[] = []
    for await (const line of linesOfFile(this.#options.file)) if (numbers.has(line.number)) lines.push(line)

    // A refusal says nothing about the first attempt, so the batch stays in flight.
    const result = await this.#post<ImportResult>('records/import', { ...inFlight, lines }).catch(
      (error: unknown) => {
        if (!(error instanceof ApiError && error.errorCode === UNKNOWN_IMPORT)) throw error
        return { unsent: [], unconfirmed: inFlight.lines, error: error.message }
      },
    )
    this.#settle(lines, result)
  }

  async #write(): Promise<void> {
    const { id } = await this.#post<{ id: string }>('records/import-start', {})
    let sequence = 0
    for await (const lines of batchesOf(linesOfFile(this.#options.file), this.#openLines())) {
      this.#stopIfCancelled()
      const { nextLine, unsent, checksum } = this.#progress
      const last = (lines.at(-1) as Line).number
      this.#store({
        ...this.#progress,
        nextLine: Math.max(nextLine, last + 1),
        unsent: unsent.filter((number) => number > last),
        inFlight: { id, sequence: ++sequence, lines: lines.map(({ number }) => number) },
        checksum: toggled(checksum, lines),
      })

      const result = await this.#post<ImportResult>('records/import', { id, sequence, lines }).catch(
        (error: unknown) => {
          if (!(error instanceof ApiError && REFUSALS.has(error.errorCode))) throw error
          return { unsent: lines.map(({ number }) => number), unconfirmed: [], error: error.message }
        },
      )
      this.#settle(lines, result)
    }
  }

  /** Throws unless every line was written. */
  #settle(lines: readonly Line[], result: ImportResult): void {
    const { unsent, unconfirmed, writtenCount, checksum } = this.#progress
    const returned = new Set(result.unsent)
    this.#store({
      ...this.#progress,
      inFlight: null,
      unsent: [...unsent, ...result.unsent],
      unconfirmed: [...unconfirmed, ...result.unconfirmed],
      writtenCount: writtenCount + lines.length - result.unsent.length - result.unconfirmed.length,
      checksum: toggled(
        checksum,
        lines.filter(({ number }) => returned.has(number)),
      ),
    })
    if (result.error !== null) throw new Error(result.error)
    this.#options.onStatus(progressText(this.#progress))
  }

  /** Recognizes the lines that are not taken. */
  #openLines(): (line: Line) => boolean {
    const { nextLine } = this.#progress
    const unsent = new Set(this.#progress.unsent)
    return ({ number }) => number >= nextLine || unsent.has(number)
  }

  /** Null ends the import. */
  #store(progress: ImportProgress | null): void {
    const key = keyOf(this.#options.topic)
    if (localStorage.getItem(key) !== this.#stored)
      throw new Error('Another window is importing into this topic')
    this.#stored = progress && JSON.stringify(progress)
    if (this.#stored === null) localStorage.removeItem(key)
    else localStorage.setItem(key, this.#stored)
    this.#progress = progress ?? this.#progress
  }

  #stopIfCancelled(): void {
    if (this.#options.isCancelled()) throw new Error('The import was stopped')
  }

  /** Not `command`, whose memory of a lost response ends with the dialog. */
  async #post<Result>(endpoint: string, input: object): Promise<Result> {
    const { topic, keepPartition } = this.#options
    return (
      await send(urlOf(endpoint), { topic: topic.name, topicId: topic.topicId, keepPartition, ...input })
    ).json()
  }
}
