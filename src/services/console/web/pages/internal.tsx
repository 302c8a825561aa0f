/** Lists hide what belongs to the brokers and the services, until the user asks for it. */
import { useParameter } from '../lib/location.ts'
import { Checkbox } from '../ui/controls.tsx'
import { Notice } from '../ui/states.tsx'

export function useShowsInternal(): boolean {
  return useParameter('internal')[0] !== ''
}

export function InternalCheckbox({ noun }: { readonly noun: 'topics' | 'groups' }) {
  const [internal, setInternal] = useParameter('internal')
  return (
    <Checkbox
      label={`Show internal ${noun}`}
      checked={internal !== ''}
      onChange={({ target }) => setInternal(target.checked ? 'true' : '')}
    />
  )
}

/** For the dialog of a deletion. */
export function ServiceWarning({ service }: { readonly service: string | null }) {
  if (service === null) return null
  return <Notice tone="warning">It holds the state of {service}, which may stop or lose its work.</Notice>
}
