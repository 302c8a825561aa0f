/** Keeps the backup leader's list of unreadable objects, repairs them, and publishes what they cost. */

import { messageOf } from '../../common/errors.ts'
import { bucketEntry } from '../../coordination/object-store/bucket-state.ts'
import { forEachInSlices, runInSlices } from '../../runtime/scheduling/slices.ts'
import { checkObject, UnreadableObject } from '../../storage/object-store/blocks.ts'
import { publishEntries } from '../object-store/bucket-commits.ts'
import { type DamageReport, type Fault, faultText, reportDamage } from './damage-report.ts'
import type { BucketEnvironment, Pace } from './environment.ts'
import { earliestState, ObjectRepair } from './object-repair.ts'
import { type CorruptPart, fetchCorruptParts, isPartlyGivenUp, narrowTo } from './partial-losses.ts'
import { type Reference, ReferenceFinder, type References } from './references.ts'

/** What S3 lists with one request. */
const KEYS_PER_PAGE = 1_000
/** An object counts as refused after this many failed reads, with a successful listing between each two. */
const READ_FAILURES_MAX = 5
const RETRY_ROUNDS_MAX = 16

interface Finding {
  fault: Fault
  isLogged: boolean
  /** The object is read again, and repaired, when this has counted down. */
  roundsLeft: number
  attempts: number
  /** Of a segment, as of its last read. */
  corruptParts?: readonly CorruptPart[] | undefined
}

/** The prefix of the backup or the owner that the object belongs to. */
export function prefixOf(key: string): string {
  return /^(tiered|backups\/[^/]+)\/[^/]+\//.exec(key)?.[0] ?? ''
}

function* groupByPrefix(keys: Iterable<string>): Generator<void, Map<string, Set<string>>> {
  const groups = new Map<string, Set<string>>()
  for (const key of keys) {
    const prefix = prefixOf(key)
    groups.set(prefix, (groups.get(prefix) ?? new Set<string>()).add(key))
    yield
  }
  return groups
}

/** An object that lacks whole blocks at its end passes the check of each block. */
function sizeBytesMinOf(reference: Reference): number {
  if (reference.kind === 'pack') return reference.pack.sizeBytes
  return reference.kind === 'segment' ? reference.segment.indexPosition + reference.segment.indexBytes : 0
}

export class DamageTracker {
  readonly #env: BucketEnvironment
  readonly #pace: Pace
  readonly #finder: ReferenceFinder
  readonly #repair: ObjectRepair
  readonly #findings = new Map<string, Finding>()
  readonly #readFailures = new Map<string, number>()

  constructor(env: BucketEnvironment, pace: Pace) {
    this.#env = env
    this.#pace = pace
    this.#finder = new ReferenceFinder(env, pace)
    this.#repair = new ObjectRepair(env, this.#finder, pace)
    for (const key of bucketEntry(env.services.quorum.image, 'damage')?.corruptKeys ?? [])
      this.note(key, 'corrupt')
  }

  has(key: string): boolean {
    return this.#findings.has(key)
  }

  /** Lists the bucket, and returns the references that it has looked for. */
  async findMissing(): Promise<References> {
    const { objects } = this.#env.backups.store
    const { clock } = this.#env.services.world
    // Before the listing, which then shows every object that has not been deleted.
    const references = await this.#finder.find()
    for (const [prefix, unlisted] of await runInSlices(clock, groupByPrefix(references.byKey.keys()))) {
      const listed = await objects.list(prefix)
      await this.#pace(1 + Math.floor(listed.length / KEYS_PER_PAGE), 0)
      const returned: string[] = []
      await forEachInSlices(clock, listed, (key) => {
        if (unlisted.delete(key) && this.#findings.get(key)?.fault === 'missing') returned.push(key)
      })
      await forEachInSlices(clock, unlisted, (key) => this.note(key, 'missing'))
      for (const key of returned) await this.check(key, references.byKey.get(key) as Reference)
    }
    return references
  }

  /** Reads the object. Returns whether it is valid. */
  async check(key: string, reference: Reference): Promise<boolean> {
    await this.#pace(1, this.#findings.get(key)?.fault === 'missing' ? 0 : sizeBytesMinOf(reference))
    const fault = await checkObject(this.#env.backups.store, key).then(
      (sizeBytes): Fault | null => (sizeBytes < sizeBytesMinOf(reference) ? 'corrupt' : null),
      (error: unknown): Fault => {
        if (error instanceof UnreadableObject) return error.fault
        const failures = (this.#readFailures.get(key) ?? 0) + 1
        this.#readFailures.set(key, failures)
        if (failures < READ_FAILURES_MAX) throw error
        return 'refused'
      },
    )

    if (fault !== 'refused') this.#readFailures.delete(key)
    if (fault === null) this.#findings.delete(key)
    else this.note(key, fault)
    return fault === null
  }

  /** Looks the references up again, because a sweep may have deleted an object after its last user had expired. */
  async publish(): Promise<DamageReport> {
    const { services } = this.#env
    const found = new Map(this.#findings)
    const references =
      found.size === 0 ? { points: [], byKey: new Map<string, Reference>() } : await this.#finder.find()

    const faults = new Map<string, Fault>()
    const byKey = new Map<string, Reference>()
    for (const [key, finding] of found) {
      const reference = references.byKey.get(key)
      if (reference === undefined) this.#findings.delete(key)
      const affected = reference && (await this.#narrow(reference, finding))
      if (!affected || (await this.#isDispensable(affected))) continue
      faults.set(key, finding.fault)
      byKey.set(key, affected)
    }
    const fresh = [...found].filter(([key, { isLogged }]) => faults.has(key) && !isLogged)
    for (const [, finding] of fresh) finding.isLogged = true
    if (fresh[0] !== undefined)
      services.world.log.error(
        `Found ${fresh.length} damaged objects. ${faultText(fresh[0][0], fresh[0][1].fault)}. Check the bucket's lifecycle rules.`,
      )

    const report = reportDamage(services.quorum.image, { ...references, byKey }, faults)
    await publishEntries(services, {
      damage: report.entry,
      ...(report.entry === null && { acceptedPoints: null }),
    })
    return report
  }

  /** Later points do without the packs that it could not repair in time. */
  async repairAll({ byKey }: References, mayContinue: () => boolean): Promise<void> {
    const { services, backups } = this.#env
    if (this.#findings.size === 0) return
    for (const [key, finding] of [...this.#findings]) {
      const reference = byKey.get(key)
      if (reference === undefined || --finding.roundsLeft > 0 || !mayContinue()) continue
      await this.#repairOne(key, reference, finding).catch((error: unknown) =>
        services.world.log.warn(`Cannot repair the object ${key}; retrying. ${messageOf(error)}`),
      )
    }

    if (services.settings.boolean('backup.enable'))
      await backups.leader.submit(async ({ ledger }) => void ledger?.dropPacks((key) => this.has(key)))
    if ((await this.publish()).needsNewPoint) backups.leader.renewPoint()
  }

  /** Before an operator gives them up. Rejects if the store fails. */
  async repairSegments({ byKey }: References): Promise<void> {
    for (const [key, { fault }] of [...this.#findings]) {
      const reference = byKey.get(key)
      if (reference?.kind === 'segment') await this.#rewrite(key, reference, fault)
    }
  }

  async #rewrite(key: string, reference: Reference, fault: Fault): Promise<boolean> {
    const isLost = fault !== 'incompatible' && fault !== 'refused'
    if (!isLost || !(await this.#repair.repair(key, reference))) return false
    this.#findings.delete(key)
    this.#env.services.world.log.warn(`${faultText(key, fault)}, and was written again`)
    return true
  }

  async #repairOne(key: string, reference: Reference, finding: Finding): Promise<void> {
    // The operator may have put it back, or the first read was at fault.
    if (await this.check(key, reference)) return
    if (!(await this.#rewrite(key, reference, finding.fault)))
      finding.roundsLeft = Math.min(RETRY_ROUNDS_MAX, 2 ** finding.attempts++)
  }

  async #narrow(reference: Reference, finding: Finding): Promise<Reference | null> {
    if (finding.fault !== 'corrupt' || !isPartlyGivenUp(reference)) return reference
    finding.corruptParts ??= await fetchCorruptParts(this.#env.backups.store, reference.segment)
    return narrowTo(reference, finding.corruptParts)
  }

  /** Readers rebuild the manifest of a tiered partition. */
  async #isDispensable(reference: Reference): Promise<boolean> {
    return (
      reference.kind === 'manifest' &&
      (await this.#finder.fetchSegments(earliestState(reference.users))) !== null
    )
  }

  note(key: string, fault: Fault): void {
    const known = this.#findings.get(key)
    if (known !== undefined) Object.assign(known, { fault, corruptParts: undefined })
    else this.#findings.set(key, { fault, isLogged: false, roundsLeft: 0, attempts: 0 })
  }
}
