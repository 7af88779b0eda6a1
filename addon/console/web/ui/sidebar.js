// The navigation, with the theme switch and the current user.

import { find, h } from '../lib/dom.js'
import { icon } from './icons.js'
import { loginPage, logo, logoutButton } from './login.js'
import { badge, button, href, muted, row } from './widgets.js'

/** @import { Route } from '../routes.js' */

const THEME_KEY = 'sluice-theme'

export function applyTheme() {
  document.documentElement.dataset.theme = localStorage.getItem(THEME_KEY) ?? ''
}

/** Switching back to the system's theme follows the system again. */
function switchTheme() {
  const opposite = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark'
  localStorage.setItem(THEME_KEY, document.documentElement.dataset.theme === opposite ? '' : opposite)
  applyTheme()
}

/**
 * @param {Route[]} routes @param {Route | undefined} current
 * @param {import('../types.js').Settings} settings @param {import('./login.js').Session} session
 */
export function sidebar(routes, current, settings, session) {
  const menu = h('button.menu.push', { 'aria-label': 'Menu', 'aria-expanded': 'false' }, icon('menu'))
  menu.onclick = () => menu.setAttribute('aria-expanded', String(menu.ariaExpanded === 'false'))
  /** @param {Route} r */
  const entry = (r) => h('a', { href: href(r.path), 'aria-current': r.path === (current?.parent ?? current?.path) && 'page' },
    r.icon && icon(r.icon), r.title)
  const sections = [...Map.groupBy(routes.filter((r) => !r.parent), (r) => r.section)]
  const account = session.user
    ? logoutButton(session)
    : session.methods.length > 0 && button('Log in', () => find('#app').replaceChildren(loginPage(session)), 'small')
  return h('header.sidebar', {},
    button('Skip to content', () => find('main').focus(), 'skip'),
    h('div.brand', {}, logo(), 'Sluice', menu),
    h('nav', { 'aria-label': 'Main' }, sections.map(([name, entries]) => [name && h('p', {}, name), ...entries.map(entry)])),
    h('div.account', {},
      session.user && row(icon('user'), session.user),
      settings.access !== 'write' && h('div', { title: `sluice.console.access=${settings.access}` }, badge('warn', 'Read-only')),
      row(button([icon('theme'), 'Theme'], switchTheme, 'small'), account),
      muted(`Version ${settings.version || 'unknown'}`)))
}
