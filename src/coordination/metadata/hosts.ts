/**
 * The hosts of the registered brokers.
 *
 * A broker declares its host as a feature range of its registration, which is never finalized. Kafka and older releases
 * copy such a range into their records and snapshots, and would drop a tagged field.
 */
import { type Hosts, hostsOfBrokers, replicationFactorMax, sharesHost } from '../../common/hosts.ts'
import type { FeatureRange } from './features.ts'
import type { MetadataImage } from './image/image.ts'

const PREFIX = 'sluice.host:'

type Brokers = Pick<MetadataImage, 'brokers'>

const cache = new WeakMap<MetadataImage['brokers'], { readonly hosts: Hosts; readonly count: number }>()

export function hostMarker(hostId: string): FeatureRange {
  return { name: PREFIX + hostId, min: 0, max: 0 }
}

export function declaredHost(features: readonly { readonly name: string }[]): string | null {
  return features.find(({ name }) => name.startsWith(PREFIX))?.name.slice(PREFIX.length) ?? null
}

function indexOf({ brokers }: Brokers): { readonly hosts: Hosts; readonly count: number } {
  let index = cache.get(brokers)
  if (index === undefined) {
    const declared = [...brokers.values()].map(({ id, features }) => ({ id, hostId: declaredHost(features) }))
    index = { hosts: hostsOfBrokers(declared), count: replicationFactorMax(declared) }
    cache.set(brokers, index)
  }
  return index
}

export function hostsOf(image: Brokers): Hosts {
  return indexOf(image).hosts
}

/** Includes the hosts of fenced brokers. */
export function hostCount(image: Brokers): number {
  return indexOf(image).count
}

/** Two of the replicas that share a host. Pairs within `current` are passed over: keeping them makes nothing worse. */
export function colocatedPair(
  hosts: Hosts,
  replicas: readonly number[],
  current: readonly number[] = [],
): readonly [number, number] | undefined {
  if (hosts.size === 0) return undefined
  for (const [index, one] of replicas.entries())
    for (const other of replicas.slice(index + 1))
      if (sharesHost(hosts, one, [other]) && !(current.includes(one) && current.includes(other)))
        return [one, other]
  return undefined
}
