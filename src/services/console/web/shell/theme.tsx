/** The theme follows the system's until the user chooses one. */
import { Moon, Sun } from 'lucide-react'
import { createStore } from '../lib/store.ts'
import { Button } from '../ui/controls.tsx'

const STORAGE_KEY = 'sluice-theme'
const system = matchMedia('(prefers-color-scheme: dark)')
const isDark = createStore(false)

function applyTheme(): void {
  const chosen = localStorage.getItem(STORAGE_KEY)
  isDark.set(chosen === null ? system.matches : chosen === 'dark')
  document.documentElement.style.colorScheme = isDark.get() ? 'dark' : 'light'
}

applyTheme()
system.addEventListener('change', applyTheme)

export function ThemeButton() {
  const next = isDark.useValue() ? 'light' : 'dark'
  const choose = (): void => {
    localStorage.setItem(STORAGE_KEY, next)
    applyTheme()
  }
  return (
    <Button label={`Use the ${next} theme`} icon={next === 'dark' ? Moon : Sun} iconOnly onClick={choose} />
  )
}
