/** What the metadata holds about the bucket as a whole, as configs of the backups' private resource type. */

import { configsOf, type MetadataImage } from '../metadata/image/image.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'
import type { PointRun } from './point-runs.ts'
import type { Writers } from './writer-marks.ts'

const ENTRIES = 'bucket'
const DELETIONS = 'deleted-tiers'

/** Why the cluster deletes nothing. Only an operator ends it. */
export interface Conflict {
  readonly kind: 'other-writer' | 'unknown-history'
  /** An object that shows it. */
  readonly key: string
}

export interface Verification {
  /** The pass continues after this key. Null between two passes. */
  readonly cursor: string | null
  readonly startedMs: number
  /** When the last complete pass began. */
  readonly verifiedMs: number | null
}

export interface Damage {
  /** Describes the objects. It names no topic, because health reports show it. */
  readonly summary: string
  /** The first of those that a listing does not reveal, so that the next leader knows them. */
  readonly corruptKeys: readonly string[]
  readonly points: readonly PointRun[]
  /** Of the points and of the tiered partitions whose loss no operator has accepted. */
  readonly pointCount: number
  readonly partitionCount: number
}

export interface BucketEntries {
  readonly writers: Writers
  readonly conflict: Conflict
  /** Set by `sluice recover`, until a broker has looked for the uploads that the metadata lacks. */
  readonly isRecovered: true
  readonly unknown: { readonly count: number; readonly key: string }
  /** Why the expired objects of the backup cannot be deleted. */
  readonly deleteFailure: string
  /** Why no writer mark can be stored. */
  readonly markFailure: string
  readonly verification: Verification
  readonly damage: Damage
  readonly acceptedPoints: readonly PointRun[]
}

export function encodedEntry(image: MetadataImage, name: string): string | null {
  return configsOf(image, { type: privateResourceType.backup, name: ENTRIES }).get(name) ?? null
}

export function bucketEntry<Name extends keyof BucketEntries>(
  image: MetadataImage,
  name: Name,
): BucketEntries[Name] | null {
  return JSON.parse(encodedEntry(image, name) ?? 'null')
}

function configRecord(resourceName: string, name: string, value: string | null): MetadataRecord {
  return {
    type: 'ConfigRecord',
    value: { resourceType: privateResourceType.backup, resourceName, name, value },
  }
}

export function entryRecord(name: string, value: string | null): MetadataRecord {
  return configRecord(ENTRIES, name, value)
}

/** Names the directory of one generation of a tiered partition. */
export function generationName(of: { topicId: string; partition: number; generation: number }): string {
  return `${of.topicId}/${of.partition}/${of.generation}`
}

/** The last revision of each generation that this cluster has deleted, by `generationName`, until its objects are gone. */
export function deletedGenerations(image: MetadataImage): Map<string, number> {
  const values = configsOf(image, { type: privateResourceType.backup, name: DELETIONS })
  return new Map(Array.from(values, ([name, revision]) => [name, Number(revision)]))
}

/** A revision of -1 removes the record. */
export function deletionRecord(name: string, revision: number): MetadataRecord {
  return configRecord(DELETIONS, name, revision < 0 ? null : String(revision))
}
