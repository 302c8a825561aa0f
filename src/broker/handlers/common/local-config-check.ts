/** Validates the config changes that the controller cannot, because they name this broker's directories and files. */
import { configResourceType } from '../../../coordination/configs/definition.ts'
import { errorCode } from '../../../protocol/errors.ts'
import { configList } from '../../config/config-list.ts'
import { cordonProblem } from '../../config/cordoned-directories.ts'
import type { BrokerServices } from './services.ts'

interface RequestedResource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly {
    readonly name: string
    readonly value: string | null
    readonly configOperation?: number
  }[]
}

const DELETE = 1

async function findProblem(
  { config, tls }: BrokerServices,
  resource: RequestedResource,
): Promise<string | null> {
  if (resource.resourceType !== configResourceType.broker || resource.resourceName !== String(config.nodeId))
    return null
  const changes = new Map(
    resource.configs.map((one) => [one.name, one.configOperation === DELETE ? null : one.value]),
  )
  const cordoned = configList(changes.get('cordoned.log.dirs') ?? undefined)
  return cordonProblem(cordoned, config.logDirectories) ?? (await tls.validate(changes))
}

/** Passes the acceptable resources to `forward`, and adds the errors of the others to its response. */
export async function checkLocally<
  Resource extends RequestedResource,
  Response extends { readonly responses: readonly unknown[] },
>(
  broker: BrokerServices,
  resources: readonly Resource[],
  forward: (accepted: readonly Resource[]) => Promise<Response>,
): Promise<Response> {
  const accepted: Resource[] = []
  const rejected = []
  for (const resource of resources) {
    const { resourceType, resourceName } = resource
    const errorMessage = await findProblem(broker, resource)
    if (errorMessage === null) accepted.push(resource)
    else rejected.push({ resourceType, resourceName, errorCode: errorCode.INVALID_REQUEST, errorMessage })
  }
  const response = await forward(accepted)
  return { ...response, responses: [...response.responses, ...rejected] }
}
