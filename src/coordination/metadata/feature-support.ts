/** Compares finalized feature levels with the ranges that nodes support. */
import { type FeatureRange, RETIRED_FEATURES, runnableFeatures } from './features.ts'
import type { BrokerImage, MetadataImage } from './image/image.ts'

export interface FeatureLevel {
  readonly name: string
  readonly level: number
}

/** Brokers add this range to their registration. It is never finalized, and only its name is read. Kafka stores it and ignores it. */
export const SLUICE_BROKER_MARKER: FeatureRange = { name: 'sluice.broker', min: 0, max: 6 }

/** A node supports only level 0 of a feature that it does not list. */
export function rangeOf(ranges: readonly FeatureRange[], name: string): FeatureRange {
  return ranges.find((range) => range.name === name) ?? { name, min: 0, max: 0 }
}

export function supportsLevel(ranges: readonly FeatureRange[], { name, level }: FeatureLevel): boolean {
  const { min, max } = rangeOf(ranges, name)
  return level >= min && level <= max
}

export function registeredRanges({ features }: BrokerImage): FeatureRange[] {
  return features.map(({ name, minSupportedVersion: min, maxSupportedVersion: max }) => ({ name, min, max }))
}

/** False for a registration that Kafka has left in the metadata. */
export function hasSluiceMarker(broker: BrokerImage | undefined): boolean {
  return broker?.features.some(({ name }) => name === SLUICE_BROKER_MARKER.name) === true
}

/** The highest level of the feature that all of the nodes support. */
export function highestCommonLevel(nodes: readonly (readonly FeatureRange[])[], name: string): number {
  return Math.min(...nodes.map((ranges) => rangeOf(ranges, name).max))
}

export function finalizedLevels(image: MetadataImage): FeatureLevel[] {
  return [...image.features].map(([name, level]) => ({ name, level }))
}

/** The levels of retired features that the cluster has not finalized. */
export function missingRetiredLevels(image: MetadataImage): FeatureLevel[] {
  return RETIRED_FEATURES.filter((name) => !image.features.has(name)).map((name) => ({ name, level: 1 }))
}

/**
 * Whether a Sluice broker may have stored data under the finalized levels, which then must not be lowered.
 *
 * The controller registers a broker only if it supports every finalized level, and finalizes a level only if
 * every registered broker supports it. So the levels in a directory that Kafka wrote are lowered before the
 * first Sluice broker registers. Sluice 0.1.0 sets no marker, but all later versions support its levels.
 */
export function areLevelsInUse(image: MetadataImage): boolean {
  return [...image.brokers.values()].some(hasSluiceMarker)
}

/** Explains why a node with these ranges must not run on the image. Null if it may. */
export function unsupportedLevelProblem(
  image: MetadataImage,
  ranges: readonly FeatureRange[] = runnableFeatures,
  areInUse = areLevelsInUse(image),
): string | null {
  for (const { name, level } of finalizedLevels(image)) {
    const { min, max } = rangeOf(ranges, name)
    const isTooNew = level > max && areInUse
    if (!isTooNew && level >= min) continue
    const remedy = isTooNew
      ? 'Run the version of Sluice that finalized it, or a later one.'
      : 'Raise the level with the software that wrote the directories first.'
    return `The cluster has finalized ${name} at level ${level}, but this version of Sluice supports only levels ${min} to ${max}. ${remedy}`
  }
  return null
}
