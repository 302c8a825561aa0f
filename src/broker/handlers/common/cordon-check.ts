/**
 * Validates `cordoned.log.dirs` on the broker itself, because the controller does not know the broker's
 * directory paths.
 */
import { configResourceType } from '../../../coordination/configs/definition.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { cordonProblem } from '../../config/cordoned-directories.ts'
import type { BrokerServices } from './services.ts'

interface RequestedResource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly { readonly name: string; readonly value: string | null }[]
}

/** Returns the resources to forward to the controller, and error responses for the others. */
export function checkCordons<R extends RequestedResource>(broker: BrokerServices, resources: readonly R[]) {
  const { nodeId, logDirectories } = broker.config
  const accepted: R[] = []
  const rejected = []
  for (const resource of resources) {
    const { resourceType, resourceName, configs } = resource
    const isThisBroker = resourceType === configResourceType.broker && resourceName === String(nodeId)
    const cordon = isThisBroker ? configs.find(({ name }) => name === 'cordoned.log.dirs') : undefined
    const named = (cordon?.value ?? '').split(',').map((name) => name.trim())
    const errorMessage = cordonProblem(
      named.filter((name) => name !== ''),
      logDirectories,
    )
    if (errorMessage === null) accepted.push(resource)
    else rejected.push({ resourceType, resourceName, errorCode: errorCode.INVALID_REQUEST, errorMessage })
  }
  return { accepted, rejected }
}
