/** Reads from s3d's messages what they tell an operator to do. */

export interface Command {
  /** Arguments of `s3d`. */
  readonly words: readonly string[];
  /** Whether s3d is to be stopped first. */
  readonly needsStop: boolean;
  /** `loss`: it is meant for the case that something is lost. `sacrifice`: for that in which data or a node is given up. */
  readonly condition: 'none' | 'loss' | 'sacrifice';
  /** The host that the message names for it. */
  readonly host: string | undefined;
}

export interface Advice {
  readonly commands: readonly Command[];
  readonly mount: boolean;
  readonly makeRoom: boolean;
  readonly restart: boolean;
  /** Path of a file that is to be removed. */
  readonly remove: string | undefined;
}

/** A command in quotes, after a colon, or on an indented line of its own. The program may have a path. */
const commandPattern =
  /(['`"])(?:npx |[\w./-]*\/)?s3d (.+?)\1|(?:: |^ +)(?:npx |[\w./-]*\/)?s3d ((?:admin|disk|recover)\b[^;\n]*)/gm;
/** Commands that only show something, and those that make or start a store. */
const noRemedy =
  /^(?:init|server|env|help|-)|^admin (?:health|logs|info|jobs$|object inspect|migrate report)|\b(?:status|list)\b/;

/** @param message one finding, one line of a start, or all that a command has printed */
export function adviceIn(message: string): Advice {
  const commands = [...message.matchAll(commandPattern)].flatMap((match): Command[] => {
    const text = match.slice(2).join('').trim();
    if (noRemedy.test(text)) return [];
    const before = message.slice(0, match.index);
    const clause = before.split(/[;.]\s|\n(?! )/).at(-1) ?? '';
    return [
      {
        words: [...text.matchAll(/'([^']*)'|\S+/g)].map(([word, quoted]) => quoted ?? word),
        needsStop: /\bstop (?:s3d|it|all|the server)\b/i.test(before),
        condition: conditionIn(clause),
        host: /^ on ([\w.-]*\w)/.exec(message.slice(match.index + match[0].length))?.[1],
      },
    ];
  });
  return {
    commands,
    mount: /\bmount (?!point)|\bbring (?:them|.*disks?) back/i.test(message),
    makeRoom: /\b(?:add|free|give them) space|\benlarge\b|\bremove other files|\bmake room/i.test(message),
    remove: /(\/\S+): [^;]+; remove it\b/.exec(message)?.[1],
    restart: /(?<!\b(?:a|no|next|its|the) )\brestart\b|\bstart (?:it|s3d) again/i.test(message),
  };
}

/**
 * Returns the wall-clock time after which the plan of `s3d recover` says that changes are lost: -Infinity if it warns of
 * a loss without a time, and Infinity if it warns of none. That a missing disk may be newer announces no loss.
 */
export function announcedLossMs(plan: string): number {
  if (!/warning: .*(?:it lacks changes|is known to be outdated)/.test(plan)) return Infinity;
  const time = /will have the state of (\S+Z)/.exec(plan)?.[1];
  return time === undefined ? -Infinity : Date.parse(time);
}

function conditionIn(clause: string): Command['condition'] {
  if (/\bonly if\b|\bgive\b.* up\b|\bdo without\b/i.test(clause)) return 'sacrifice';
  return /\bif\b.*\b(?:lost|for good|gone|dead)\b/i.test(clause) ? 'loss' : 'none';
}
