/**
 * Lets a cluster find out from the bucket that its metadata is not the whole story.
 *
 * A copy of the disks has every id that the original has, so only what happens afterwards can tell them apart. The backup leader
 * therefore commits a mark at intervals, and then stores it as an object. Each process draws a new term for its marks. A stored
 * mark that the metadata does not know was written by a copy, by the original, or by this cluster in a future that it has lost.
 */
import type { ClusterHistory } from '../cluster-history.ts'

export const MARKS_PREFIX = 'writers/'
/** A mark whose write took effect this many terms late would count as foreign. */
const TERMS_MAX = 32
const MARK_KEY = /^writers\/([\w-]{22})\/([\w-]{22})\.(\d+)$/

export interface Term {
  readonly id: string
  /** Of its last committed mark. It continues from term to term. */
  readonly sequence: number
}

export interface Writers {
  /** Shared by all clusters that descend from the same disks. A restored cluster has its own. */
  readonly lineage: string
  /** Oldest first. */
  readonly terms: readonly Term[]
}

export interface Mark {
  readonly key: string
  readonly lineage: string
  readonly termId: string
  readonly sequence: number
}

/** The content of a mark, as JSON. */
export interface MarkContent {
  readonly terms: readonly Term[]
  readonly timeMs: number
  readonly intervalMs: number
  readonly ownerId: string | null
  readonly backupId: string | null
}

/** Newest first. */
export function parseMarks(keys: readonly string[]): Mark[] {
  const marks = keys.flatMap((key) => {
    const [, lineage, termId = '', sequence] = MARK_KEY.exec(key) ?? []
    return lineage === undefined ? [] : { key, lineage, termId, sequence: Number(sequence) }
  })
  return marks.sort((a, b) => b.sequence - a.sequence)
}

export function newestMarkKey({ lineage, terms }: Writers): string {
  const { id, sequence } = terms.at(-1) as Term
  return `${MARKS_PREFIX}${lineage}/${id}.${sequence}`
}

/** For metadata without marks. The survivor of a recovery may have missed the first one. */
export function initialWriters({ id, recovery }: ClusterHistory, marks: readonly Mark[]): Writers {
  const inherited = marks.find(({ lineage }) => lineage === recovery?.previousId)
  return { lineage: inherited?.lineage ?? id, terms: [] }
}

/** Ignores other lineages. `writers` must have been read after the listing. */
export function classifyMarks(writers: Writers, marks: readonly Mark[]): { own: Mark[]; foreign: Mark[] } {
  const isOwn = ({ termId, sequence }: Mark): boolean =>
    writers.terms.some((term) => term.id === termId && sequence <= term.sequence)
  const related = marks.filter(({ lineage }) => lineage === writers.lineage)
  return { own: related.filter(isOwn), foreign: related.filter((mark) => !isOwn(mark)) }
}

/** A term is remembered for as long as one of its marks is stored. */
export function withNextMark({ lineage, terms }: Writers, termId: string, stored: readonly Mark[]): Writers {
  const others = terms.filter(({ id }) => id !== termId)
  const kept = others.filter(
    ({ id }, index) => others.length - index < TERMS_MAX || stored.some((mark) => mark.termId === id),
  )
  return { lineage, terms: [...kept, { id: termId, sequence: (terms.at(-1)?.sequence ?? 0) + 1 }] }
}

/** Whether the writer of a foreign mark knew this cluster's last mark, so that its history may continue this one. */
export function continuesFrom(own: Writers, { terms }: Pick<MarkContent, 'terms'>): boolean {
  const last = own.terms.at(-1)
  if (last === undefined) return true
  const hasForgotten = terms.length >= TERMS_MAX && terms.every(({ sequence }) => sequence > last.sequence)
  return hasForgotten || terms.some(({ id, sequence }) => id === last.id && sequence >= last.sequence)
}
