export const find = <T extends HTMLElement>(query: string) => document.querySelector<T>(query)!

export const findAll = <T extends HTMLElement>(query: string) => [...document.querySelectorAll<T>(query)]

/** A colour of the current theme, by its name in page.css. */
export const colour = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim()

/** The name of the colour of a run, counted from 1. */
export const runColour = (run: number) => `run${(run - 1) % 8}`
