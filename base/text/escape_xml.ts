// Characters that must be escaped: markup, characters that parsers normalize (tab, line ends), and those that XML 1.0
// can't represent.
const special = /[&<>"\u0000-\u001f\u007f\ufffe\uffff]/;
const everySpecial = new RegExp(special, 'g');

/**
 * Escapes text for an element. Characters that XML 1.0 can't represent become character references too, as in S3.
 * Lenient parsers accept them; clients with strict parsers can use `encoding-type=url`.
 */
export function escapeXml(text: string): string {
  // Most texts have no such character, and the test is much faster than a replacement.
  if (!special.test(text)) return text;
  return text.replace(everySpecial, (character) => {
    switch (character) {
      case '&':
        return '&amp;';
      case '<':
        return '&lt;';
      case '>':
        return '&gt;';
      case '"':
        return '&quot;';
      default:
        return `&#x${character.charCodeAt(0).toString(16).toUpperCase()};`;
    }
  });
}
