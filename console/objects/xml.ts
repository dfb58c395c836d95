interface Elements {
  readonly [name: string]: string | undefined | Elements | Elements[];
}

/** Serializes a document. An array repeats its element, and undefined leaves it out. */
export function xmlOf(root: string, elements: Elements): string {
  const xml = document.implementation.createDocument(null, root);
  const fill = (parent: Element, children: Elements): void => {
    for (const [name, values] of Object.entries(children)) {
      for (const value of [values ?? []].flat()) {
        const child = parent.appendChild(xml.createElement(name));
        if (typeof value === 'string') child.textContent = value;
        else fill(child, value);
      }
    }
  };
  fill(xml.documentElement, elements);
  return new XMLSerializer().serializeToString(xml);
}
