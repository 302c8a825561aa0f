/**
 * UpdateFeatures (57): changes finalized feature levels atomically (KIP-584, KIP-1022).
 *
 * Every voter and every registered broker must support the new level. A downgrade must be requested
 * explicitly.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  UpdateFeaturesRequest,
  UpdateFeaturesResponseInput,
} from '../../../protocol/messages/update-features.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { type FeatureLevel, rangeOf, registeredRanges, supportsLevel } from '../feature-support.ts'
import { ELIGIBLE_LEADERS_FEATURE, type FeatureRange, KRAFT_VERSION, supportedFeatures } from '../features.ts'
import type { MetadataImage } from '../image/image.ts'
import { disableElrRecords } from '../partitions/elections.ts'
import { elrConfigRecords } from '../partitions/eligible-leaders.ts'
import type { MetadataRecord } from '../record.ts'
import { ELIGIBLE_LEADERS_LEVEL } from '../record-versions.ts'

type Update = UpdateFeaturesRequest['featureUpdates'][number]

const UPGRADE = 1
const SAFE_DOWNGRADE = 2
const UNSAFE_DOWNGRADE = 3
/** The first version whose response has no per-feature results. */
const VERSION_WITHOUT_RESULTS = 2

interface Rejection {
  readonly code: number
  readonly message: string
}

export interface VoterFeatures {
  readonly id: number
  /** From the voter's handshake. Null if it is not connected. */
  readonly features: readonly FeatureRange[] | null
}

export interface QuorumFacts {
  /** The voters other than the active controller. Absent means none. */
  readonly otherVoters?: () => readonly VoterFeatures[]
}

/** The node id appears in error messages. The static configs supply the values that a feature requires. */
export interface UpdateFeaturesContext extends NodeFacts, QuorumFacts {
  readonly apiVersion: number
  /** The level of `kraft.version`, which is not in the image. */
  readonly kraftVersion: number
}

export function decideUpdateFeatures(
  image: MetadataImage,
  request: UpdateFeaturesRequest,
  context: UpdateFeaturesContext,
): MetadataDecision<UpdateFeaturesResponseInput> {
  const rejection = validateRequest(image, request, context)
  if (rejection !== null) {
    const reply = { throttleTimeMs: 0, errorCode: rejection.code, errorMessage: rejection.message }
    return { records: [], reply }
  }
  const changed = request.featureUpdates.filter(
    ({ feature, maxVersionLevel }) => levelOf(image, feature, context) !== maxVersionLevel,
  )
  const records: MetadataRecord[] = []
  for (const { feature, maxVersionLevel } of changed) {
    if (feature === ELIGIBLE_LEADERS_FEATURE)
      records.push(
        ...(maxVersionLevel > 0 ? elrConfigRecords(image, context) : disableElrRecords(image, context)),
      )
    records.push({ type: 'FeatureLevelRecord', value: { name: feature, featureLevel: maxVersionLevel } })
  }
  const results = request.featureUpdates.map(({ feature }) => ({ feature, errorCode: 0, errorMessage: null }))
  const reply = {
    throttleTimeMs: 0,
    errorCode: 0,
    errorMessage: null,
    ...(context.apiVersion < VERSION_WITHOUT_RESULTS && { results }),
  }
  return { records: request.validateOnly ? [] : records, reply }
}

function levelOf(image: MetadataImage, feature: string, { kraftVersion }: UpdateFeaturesContext): number {
  return feature === KRAFT_VERSION ? kraftVersion : (image.features.get(feature) ?? 0)
}

function validateRequest(
  image: MetadataImage,
  { featureUpdates }: UpdateFeaturesRequest,
  context: UpdateFeaturesContext,
): Rejection | null {
  const names = new Set(featureUpdates.map(({ feature }) => feature))
  if (names.size !== featureUpdates.length)
    return { code: errorCode.INVALID_REQUEST, message: 'The request names a feature more than once.' }
  for (const update of featureUpdates) {
    const reason = updateProblem(image, update, context) ?? dependencyProblem(image, update, featureUpdates)
    if (reason === null) continue
    const message = `The update failed for all features since the following feature had an error: ${reason}`
    return { code: errorCode.INVALID_UPDATE_VERSION, message }
  }
  return null
}

/** Returns null for a valid update. Otherwise returns Kafka's error message, which its tools print. */
function updateProblem(
  image: MetadataImage,
  { feature, maxVersionLevel, upgradeType, allowDowngrade }: Update,
  context: UpdateFeaturesContext,
): string | null {
  const invalid = `Invalid update version ${maxVersionLevel} for feature ${feature}.`
  const supported = supportedFeatures.find(({ name }) => name === feature)
  if (supported === undefined)
    return `${invalid} Local controller ${context.nodeId} does not support this feature.`
  if (maxVersionLevel > supported.max || maxVersionLevel < supported.min)
    return `${invalid} Local controller ${context.nodeId} only supports versions ${supported.min}-${supported.max}`

  const level = levelOf(image, feature, context)
  const unsupported = nodeProblem(image, { name: feature, level: maxVersionLevel }, level, context)
  if (unsupported !== null) return `${invalid} ${unsupported}`
  if (maxVersionLevel === level) return null

  const isDowngrade = maxVersionLevel < level
  if (feature === KRAFT_VERSION) {
    return isDowngrade
      ? `${invalid} Can't downgrade the version of this feature.`
      : `${invalid} The quorum upgrades this feature automatically once it knows the directory ids of all voters.`
  }
  if (!isDowngrade) {
    return upgradeType === UPGRADE
      ? null
      : `${invalid} Can't downgrade to a version higher than the current one, ${level}.`
  }

  const allowsDowngrade = allowDowngrade || upgradeType === SAFE_DOWNGRADE || upgradeType === UNSAFE_DOWNGRADE
  if (!allowsDowngrade)
    return `${invalid} Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe downgrade.`
  // Nothing would complete the open transactions, and they would block read_committed consumers for good.
  if (feature === 'transaction.version' && maxVersionLevel === 0 && image.topicIds.has('__transaction_state'))
    return `${invalid} Transactions can't be disabled once the topic __transaction_state exists.`
  // The log may already hold records that a node at the lower level cannot read.
  if (feature === 'metadata.version')
    return `Unsupported metadata.version downgrade from ${level} to ${maxVersionLevel}. Refusing to perform the requested downgrade because it might delete metadata information.`
  return null
}

/** Names a broker or voter that does not support the level, or of which that is unknown. */
export function nodeProblem(
  image: MetadataImage,
  wanted: FeatureLevel,
  currentLevel: number,
  { otherVoters }: QuorumFacts,
): string | null {
  const only = (node: string, ranges: readonly FeatureRange[]): string => {
    const { min, max } = rangeOf(ranges, wanted.name)
    return `${node} only supports versions ${min}-${max}`
  }
  for (const broker of image.brokers.values()) {
    const ranges = registeredRanges(broker)
    if (!supportsLevel(ranges, wanted)) return only(`Broker ${broker.id}`, ranges)
  }
  for (const { id, features } of otherVoters?.() ?? []) {
    if (features !== null && !supportsLevel(features, wanted)) return only(`Controller ${id}`, features)
    // A voter that is also a broker has its ranges in its registration.
    if (features === null && !image.brokers.has(id) && wanted.level > currentLevel)
      return `Controller ${id} is not connected, so the versions that it supports are unknown. Start it, or remove it from the quorum.`
  }
  return null
}

/** Eligible leaders are stored in fields that older metadata.version levels lack. */
function dependencyProblem(
  image: MetadataImage,
  { feature, maxVersionLevel }: Update,
  updates: readonly Update[],
): string | null {
  if (feature !== ELIGIBLE_LEADERS_FEATURE || maxVersionLevel === 0 || image.features.has(feature))
    return null
  const requested = updates.find((update) => update.feature === 'metadata.version')?.maxVersionLevel
  if ((requested ?? image.features.get('metadata.version') ?? 0) >= ELIGIBLE_LEADERS_LEVEL) return null
  return `Invalid update version ${maxVersionLevel} for feature ${feature}. It requires metadata.version ${ELIGIBLE_LEADERS_LEVEL} or higher.`
}
