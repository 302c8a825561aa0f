/**
 * UpdateFeatures (57): changes finalized feature levels atomically (KIP-584, KIP-1022).
 *
 * The controller and every registered broker must support the new level. A downgrade must be requested
 * explicitly.
 */
import { errorCode } from '../../../protocol/errors.ts'
import type {
  UpdateFeaturesRequest,
  UpdateFeaturesResponseInput,
} from '../../../protocol/messages/update-features.ts'
import type { NodeFacts } from '../config-layers.ts'
import type { MetadataDecision } from '../decision.ts'
import { ELIGIBLE_LEADERS_FEATURE, KRAFT_VERSION, supportedFeatures } from '../features.ts'
import type { MetadataImage } from '../image/image.ts'
import { disableElrRecords } from '../partitions/elections.ts'
import { elrConfigRecords } from '../partitions/eligible-leaders.ts'
import type { MetadataRecord } from '../record.ts'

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

/** The node id appears in error messages. The static configs supply the values that a feature requires. */
export interface UpdateFeaturesContext extends NodeFacts {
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
    const reason = updateProblem(image, update, context)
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
  for (const { id, features } of image.brokers.values()) {
    const range = features.find(({ name }) => name === feature)
    const [min, max] = [range?.minSupportedVersion ?? 0, range?.maxSupportedVersion ?? 0]
    if (maxVersionLevel < min || maxVersionLevel > max)
      return `${invalid} Broker ${id} only supports versions ${min}-${max}`
  }
  const level = levelOf(image, feature, context)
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
  // A lower metadata.version would need record versions that Sluice does not write.
  if (feature === 'metadata.version')
    return `Unsupported metadata.version downgrade from ${level} to ${maxVersionLevel}. Refusing to perform the requested downgrade because it might delete metadata information.`
  return null
}
