/**
 * Impairments: the reasons for which a live broker cannot do its work, as the controller has recorded them.
 *
 * They are stored as configs of a private resource type, one resource per broker, which Kafka keeps and ignores. They steer
 * elections and ISR changes, but no guarantee depends on them. Each ends with the incarnation that it describes.
 */

import type { Corruption } from '../../common/reports/corruption.ts'
import type { MetadataImage, PartitionImage } from '../metadata/image/image.ts'
import { privateResourceType } from '../metadata/private-resources.ts'
import type { MetadataRecord } from '../metadata/record.ts'

/** From the most specific cause to the least. */
export const impairmentCauses = [
  'disk-failed',
  'disk-stalled',
  'disk-full',
  'metadata-stalled',
  'broker-unreachable',
  'disk-slow',
  'clock-skewed',
  'log-corrupt',
  'leader-waiting',
  'records-kept-aside',
  'replicas-differ',
] as const
export type ImpairmentCause = (typeof impairmentCauses)[number]

export interface ImpairedPartition {
  readonly topic: string
  readonly partition: number
}

/** Broker `from` cannot connect to the Kafka port of broker `to`. */
export interface BrokenLink {
  readonly from: number
  readonly to: number
}

export interface Impairment {
  readonly cause: ImpairmentCause
  /** A clause about the broker, such as "log directory /data is full". Each change of it is a metadata record. */
  readonly message: string
  /** The log directories whose replicas are affected, or null for all. */
  readonly directoryIds: readonly string[] | null
  /** For `broker-unreachable`: the brokers at the other end of the broken links. */
  readonly peers?: readonly number[]
  /** For `broker-unreachable`: the links that are broken now. The impairment outlasts them. */
  readonly links?: readonly BrokenLink[]
  /** For `log-corrupt`: the first of its ranges. */
  readonly corruptions?: readonly Corruption[]
  /** For `leader-waiting`, `records-kept-aside` and `replicas-differ`: the first of its partitions. */
  readonly partitions?: readonly ImpairedPartition[]
}

export const METADATA_STALLED: Impairment = {
  cause: 'metadata-stalled',
  message: 'its copy of the metadata log does not advance',
  directoryIds: null,
}

/** By broker id. A broker without impairments has no entry. */
export type Impairments = ReadonlyMap<number, readonly Impairment[]>

export type ReplicaPlacement = Pick<PartitionImage, 'replicas'> & Partial<Pick<PartitionImage, 'directories'>>

export const NO_IMPAIRMENTS: Impairments = new Map()
const cache = new WeakMap<
  MetadataImage['configs'],
  { brokers: MetadataImage['brokers']; found: Impairments }
>()

export function impairmentsOf(image: MetadataImage): Impairments {
  const cached = cache.get(image.configs)
  if (cached?.brokers === image.brokers) return cached.found
  const found = readImpairments(image)
  cache.set(image.configs, { brokers: image.brokers, found })
  return found
}

function readImpairments(image: MetadataImage): Impairments {
  const found = new Map<number, Impairment[]>()
  for (const [brokerId, values] of storedValues(image)) {
    const brokerEpoch = String(image.brokers.get(brokerId)?.epoch)
    const current = impairmentCauses.flatMap((cause): Impairment[] => {
      const stored: StoredImpairment | null = JSON.parse(values.get(cause) ?? 'null')
      if (stored?.brokerEpoch !== brokerEpoch) return []
      const { brokerEpoch: _, ...details } = stored
      return [{ cause, ...details }]
    })
    if (current.length > 0) found.set(brokerId, current)
  }
  return found.size > 0 ? found : NO_IMPAIRMENTS
}

interface StoredImpairment extends Omit<Impairment, 'cause'> {
  readonly brokerEpoch: string
}

function* storedValues(image: MetadataImage): Generator<[number, ReadonlyMap<string, string>]> {
  for (const { resource, values } of image.configs.values(`${privateResourceType.impairments}:`)) {
    if (resource.type !== privateResourceType.impairments) return
    yield [Number(resource.name), new Map(values)]
  }
}

export function hasImpairment(impairments: Impairments, brokerId: number, cause: ImpairmentCause): boolean {
  return impairments.get(brokerId)?.some((impairment) => impairment.cause === cause) === true
}

export function isLinkBroken(impairments: Impairments, from: number, to: number): boolean {
  const isListed = ({ links = [] }: Impairment): boolean =>
    links.some((link) => link.from === from && link.to === to)
  return [from, to].some((id) => impairments.get(id)?.some(isListed))
}

/**
 * The other causes move nothing. `disk-slow` is a stall that the other brokers share, a skewed clock delays only expiry, and
 * the rest concern single logs.
 */
const replicaCauses = [
  'disk-failed',
  'disk-stalled',
  'disk-full',
  'metadata-stalled',
  'broker-unreachable',
] as const

export type ReplicaImpairment = Impairment & { readonly cause: (typeof replicaCauses)[number] }

function stopsReplicas(impairment: Impairment): impairment is ReplicaImpairment {
  return replicaCauses.some((cause) => cause === impairment.cause)
}

export function hasReplicaImpairment(impairments: Impairments, brokerId: number): boolean {
  return impairments.get(brokerId)?.some(stopsReplicas) === true
}

/** Whether no replica on the broker can work, in any of its log directories. */
export function isWhollyImpaired(
  impairments: Impairments,
  brokerId: number,
  ignored?: ImpairmentCause,
): boolean {
  const isWhole = (impairment: Impairment): boolean =>
    stopsReplicas(impairment) && impairment.directoryIds === null && impairment.cause !== ignored
  return impairments.get(brokerId)?.some(isWhole) === true
}

/** What keeps the broker's replica of the partition from working, if anything. */
export function replicaImpairment(
  impairments: Impairments,
  { replicas, directories = [] }: ReplicaPlacement,
  brokerId: number,
): ReplicaImpairment | undefined {
  return impairments
    .get(brokerId)
    ?.filter(stopsReplicas)
    .find(({ directoryIds }) => directoryIds?.includes(directories[replicas.indexOf(brokerId)] ?? '') ?? true)
}

/**
 * Why a leader must refuse producers, or null. A full replica stays in the ISR only if the others are too few, so the
 * records could not commit.
 */
export function fullReplicaRefusal(
  impairments: Impairments,
  partition: ReplicaPlacement & Pick<PartitionImage, 'isr'>,
): string | null {
  if (impairments.size === 0) return null
  const full = partition.isr.find(
    (id) => replicaImpairment(impairments, partition, id)?.cause === 'disk-full',
  )
  return full === undefined
    ? null
    : `The disk of broker ${full} is full, and too few other replicas are in sync`
}

/** The records that make `wanted` the only impairments in the metadata. */
export function impairmentRecords(image: MetadataImage, wanted: Impairments): MetadataRecord[] {
  const before = new Map(storedValues(image))
  const records: MetadataRecord[] = []
  for (const brokerId of new Set([...before.keys(), ...wanted.keys()])) {
    const brokerEpoch = String(image.brokers.get(brokerId)?.epoch)
    const after = new Map<string, string>()
    for (const { cause, ...details } of wanted.get(brokerId) ?? [])
      after.set(cause, JSON.stringify({ brokerEpoch, ...details } satisfies StoredImpairment))

    for (const name of new Set([...(before.get(brokerId)?.keys() ?? []), ...after.keys()])) {
      const value = after.get(name) ?? null
      if (value === (before.get(brokerId)?.get(name) ?? null)) continue
      const resource = { resourceType: privateResourceType.impairments, resourceName: String(brokerId) }
      records.push({ type: 'ConfigRecord', value: { ...resource, name, value } })
    }
  }
  return records
}
