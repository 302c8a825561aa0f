/**
 * ApiVersions (18), versions 0–5: the APIs that have a handler, sorted by key, and from version 3 the
 * cluster's features.
 *
 * An invalid client software name gets INVALID_REQUEST and an empty list (KIP-511). Version 3 omits supported
 * features whose minimum is 0, because its clients reject them. A client that expects another cluster or node
 * gets REBOOTSTRAP_REQUIRED (version 5, KIP-1242).
 */

import { connectionNeeds } from '../../coordination/client-profile.ts'
import { javaHashCode } from '../../coordination/coordinator-partition.ts'
import { KRAFT_VERSION, supportedFeatures } from '../../coordination/metadata/features.ts'
import { errorCode } from '../../protocol/errors.ts'
import { readNamedNode, writeIncarnations, writeNamedNode } from '../../protocol/extensions/handshake-tags.ts'
import { isExtension, SHARED_BROKER_ID } from '../../protocol/extensions/index.ts'
import { type ApiVersionsResponseInput, apiVersions } from '../../protocol/messages/api-versions.ts'
import type { UnknownTaggedField } from '../../protocol/schema/field.ts'
import type { SupportedApi } from '../requests/call.ts'
import { publicAccess } from './common/access.ts'
import { type Call, serve } from './common/handler.ts'
import type { BrokerServices } from './common/services.ts'
import { maxSharedVersion } from './routing/routes.ts'

const FIRST_VERSION_WITH_SOFTWARE_NAME = 3
const FIRST_VERSION_WITH_ZERO_MINIMUM = 4
/** Several, because a node may not have learned of a restart yet. */
const INCARNATIONS_LISTED_MAX = 3
const SOFTWARE = /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/

function entries(
  handlers: readonly SupportedApi[],
  connection: Call<never>['connection'],
): ApiVersionsResponseInput['apiKeys'] {
  return handlers
    .filter(({ api }) => !isExtension(api) || connectionNeeds(connection).extensions)
    .map((handler) => ({
      apiKey: handler.api.key,
      minVersion: handler.advertised.min,
      maxVersion: Math.min(
        handler.advertised.max,
        connection.sharedAddress
          ? maxSharedVersion(handler.api.name, connection.namedNodeId !== null)
          : Infinity,
      ),
    }))
    .filter(({ maxVersion }) => maxVersion >= 0)
    .sort((a, b) => a.apiKey - b.apiKey)
}

function features(broker: BrokerServices, version: number): Partial<ApiVersionsResponseInput> {
  const { highWatermark, kraftVersion } = broker.quorum.status
  const finalized = [...broker.quorum.image.features.entries()]
  if (kraftVersion > 0) finalized.push([KRAFT_VERSION, kraftVersion])
  return {
    supportedFeatures: supportedFeatures
      .map(({ name, min, max }) => ({ name, minVersion: min, maxVersion: max }))
      .filter((feature) => feature.minVersion > 0 || version >= FIRST_VERSION_WITH_ZERO_MINIMUM),
    finalizedFeaturesEpoch: BigInt(highWatermark),
    finalizedFeatures: finalized.map(([name, level]) => ({
      name,
      maxVersionLevel: level,
      minVersionLevel: level,
    })),
  }
}

function handshakeTags({ broker, connection: { namedNodeId } }: Call<never>): readonly UnknownTaggedField[] {
  const { image } = broker.quorum
  const listed = [...image.brokers.values()].sort((a, b) => a.id - b.id).slice(0, INCARNATIONS_LISTED_MAX)
  return [
    ...(namedNodeId === null ? [] : writeNamedNode(namedNodeId)),
    ...writeIncarnations(listed.map(({ incarnationId }) => javaHashCode(incarnationId))),
  ]
}

export const apiVersionsHandler = serve(apiVersions, publicAccess(), (request, call) => {
  const { broker, apiVersion, connection } = call
  connection.handshakeVersion = apiVersion
  if (apiVersion >= FIRST_VERSION_WITH_SOFTWARE_NAME) {
    if (!SOFTWARE.test(request.clientSoftwareName) || !SOFTWARE.test(request.clientSoftwareVersion)) {
      call.reply({ errorCode: errorCode.INVALID_REQUEST, apiKeys: [] })
      return
    }
    connection.softwareName = request.clientSoftwareName
    connection.softwareVersion = request.clientSoftwareVersion
  }
  const wrongCluster = request.clusterId !== null && request.clusterId !== broker.quorum.clusterId
  const wrongNode =
    request.nodeId >= 0 &&
    request.nodeId !== (connection.sharedAddress ? SHARED_BROKER_ID : broker.config.nodeId)
  // Clients choose protocols by the features of the handshake, and a shared address does not offer the newer ones.
  const isOwnHandshake = readNamedNode(request._unknownTaggedFields) !== null
  const hidesFeatures = connection.sharedAddress && (connection.namedNodeId === null || isOwnHandshake)
  call.reply({
    errorCode: wrongCluster || wrongNode ? errorCode.REBOOTSTRAP_REQUIRED : 0,
    apiKeys: entries(broker.handlers, connection),
    throttleTimeMs: 0,
    _unknownTaggedFields: isOwnHandshake ? handshakeTags(call) : [],
    ...(!hidesFeatures && features(broker, apiVersion)),
  })
})
