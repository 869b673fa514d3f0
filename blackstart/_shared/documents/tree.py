"""Parses YAML and JSON into plain values, recording the line number of each.

A value is read by what its place wants: ``title: no`` is a text, ``enabled: no`` is not. The places come from the JSON
Schema of the kind of file. Names of fields and choices may be written in any letter case, with dashes, underscores or
neither. Only plain values: no tags that construct objects, no key twice, and a limit on everything, because aliases let
a small file grow without end.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

import yaml

from blackstart._shared.documents.mistakes import diagnose
from blackstart._shared.documents.problems import DocumentError, Path, dotted
from blackstart._shared.documents.schema import Schema, Shape, fold, is_free_text, is_json, is_prose, kinds, spelled
from blackstart._shared.documents.source import VALUES_MAX
from blackstart._shared.documents.units import DURATION_PATTERN
from blackstart._shared.documents.variables import MissingVariable, UnclosedVariable, Variables
from blackstart._shared.masking.position import is_secret
from blackstart._shared.masking.refusals import masked_text

DEPTH_MAX = 32
CHARACTERS_PER_VALUE = 256
"""A long text that an alias repeats counts as several values."""
_TAG = "tag:yaml.org,2002:"
MERGE, NULL = _TAG + "merge", _TAG + "null"
_PLAIN = frozenset(_TAG + kind for kind in ("str", "int", "float", "bool", "null", "timestamp", "value", "merge"))
_PAIR = re.compile(r"(?<!\\)((?:\\\\)*)\\u([dD][89abAB][0-9a-fA-F]{2})\\u([dD][c-fC-F][0-9a-fA-F]{2})")
_DECIMAL = re.compile(r"-?(0|[1-9][0-9]*)?(\.[0-9]*)?([eE][-+]?[0-9]+)?")
_WITHOUT_UNIT = re.compile(r"[\d.:]*\d")
_IGNORED = re.compile(r"x-|\.|\$schema$")
"""Fields at the top that are for other tools, or hold what merge keys and aliases share."""


@dataclass(slots=True)
class Document:
    """A parsed file: its plain value, and the 1-based line of every path in it."""

    name: str
    value: Any = None
    lines: dict[Path, int] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    unset: dict[Path, list[str]] = field(default_factory=dict)
    """The variables without a value that free text has kept as they are written."""
    with_variables: dict[Path, str] = field(default_factory=dict)
    """The free texts that have variables, as they are written."""
    lost: set[Path] = field(default_factory=set)
    """Places whose value could not be read; what else is said of them would only follow from that."""
    aliased: set[Path] = field(default_factory=set)
    """Places of the mappings that an alias refers to."""

    def line_of(self, path: Path) -> int:
        """The line of the deepest part of ``path`` that exists.

        Parts that are not in the file are skipped: a validator's path also names the variant it tried.
        """
        return self.lines.get(self.known(path), 1)

    def known(self, path: Path) -> Path:
        """``path`` without the parts that are not in the file."""
        known: Path = ()
        for part in path:
            if (*known, part) in self.lines:
                known = (*known, part)
        return known

    def where(self, path: Path) -> str:
        """The prefix of an error message about the value at ``path``: its line number and dotted path."""
        return f"line {self.line_of(path)}: {dotted(path)}"

    def refuse_unset(self) -> None:
        """Count a variable without a value as a problem even in free text, for a file that no shell gets."""
        for path, (name, *_) in self.unset.items():
            remedy = f"set it in the environment, or write $${{{name}}} for that text"
            self.problems.append(f"{self.where(path)}: {name} has no value: {remedy}")


def read_tree(
    text: str, name: str, schema: Schema, variables: Variables | None = None, values_max: int = VALUES_MAX
) -> Document:
    """Parse YAML or JSON. Errors in single values go to ``problems``; others raise :class:`DocumentError`."""
    if text.lstrip().startswith("{"):
        text = _PAIR.sub(_one_character, text)
    document = Document(name)
    try:
        _measure(text, name, values_max)
        roots = [node for node in yaml.compose_all(text, Loader=yaml.CSafeLoader) if not _is_empty(node)]
    except yaml.YAMLError as error:
        raise DocumentError(name, [diagnose(text, error)]) from None
    if not roots:
        what = "has nothing but comments in it" if text.strip(" \t\r\n-") else "the file is empty"
        raise DocumentError(name, [what])
    if len(roots) > 1:
        what = f"line {line(roots[1])}: a second document begins here; write each to a file of its own"
        raise DocumentError(name, [what])
    document.value = _Reader(document, schema, variables, values_max).read(roots[0], (), [schema.root])
    return document


def _measure(text: str, name: str, values_max: int) -> None:
    """Reject YAML that is too large or too deeply nested before composing it, which recurses in C without a limit.

    An alias counts as all that it stands for, so a bomb of them is refused without being expanded.
    """
    written = repeated = 0
    sizes: dict[str | None, int] = {}
    unclosed: list[tuple[str | None, int]] = []
    size = 0
    for event in yaml.parse(text, Loader=yaml.CSafeLoader):
        if isinstance(event, yaml.AliasEvent):
            repeated += sizes.get(event.anchor, 1)
            size += sizes.get(event.anchor, 1)
        elif isinstance(event, yaml.ScalarEvent):
            sizes[event.anchor] = 1 + len(event.value) // CHARACTERS_PER_VALUE
            size += sizes[event.anchor]
            written += 1
        elif isinstance(event, yaml.CollectionStartEvent):
            unclosed.append((event.anchor, size))
            size += 1
            written += 1
        elif isinstance(event, yaml.CollectionEndEvent):
            anchor, size_before = unclosed.pop()
            sizes[anchor] = size - size_before
        if len(unclosed) > DEPTH_MAX:
            raise DocumentError(name, [_too_deep(line(event))])
        if written + repeated > 2 * values_max:  # names of fields are no values
            hint = " (do aliases repeat one another?)" if repeated > written else ""
            raise DocumentError(name, [_too_many(values_max) + hint])


def _too_many(values_max: int) -> str:
    return f"more than {values_max:,} values, the limit"


def _too_deep(number: int) -> str:
    return f"line {number}: nested deeper than {DEPTH_MAX} levels, the limit"


class _Reader:
    def __init__(self, document: Document, schema: Schema, variables: Variables | None, values_max: int) -> None:
        self.document = document
        self.schema = schema
        self.variables = variables
        self.values_max = values_max
        self.seen = 0
        self.reported: set[str] = set()
        self.places: dict[yaml.Node, Path] = {}
        self.resolver = yaml.SafeLoader("")

    def read(self, node: yaml.Node, path: Path, shapes: Sequence[Shape]) -> Any:
        """Convert a YAML node to a plain value, guided by ``shapes``, the subschemas allowed at its position."""
        self.count(node, len(path))
        self.document.lines.setdefault(path, line(node))
        shapes = self.schema.alternatives(shapes)
        items = shapes if is_json(shapes) else [shape["items"] for shape in shapes if "items" in shape]
        if is_json(shapes) and (name := _name_in_braces(node)):
            return f"{{{name}}}"
        if kinds(shapes) == {"array"} and not isinstance(node, yaml.SequenceNode) and node.tag != NULL:
            return [self.read(node, (*path, 0), items)]  # one entry may stand without its list
        if isinstance(node, yaml.MappingNode):
            return self.mapping(node, path, shapes)
        if isinstance(node, yaml.SequenceNode):
            return [self.read(child, (*path, index), items) for index, child in enumerate(node.value)]
        return self.scalar(node, path, shapes)

    def count(self, node: yaml.Node, depth: int) -> None:
        self.seen += 1
        if self.seen > self.values_max:
            raise DocumentError(self.document.name, [_too_many(self.values_max)])
        if depth > DEPTH_MAX:
            raise DocumentError(self.document.name, [_too_deep(line(node))])

    def mapping(self, node: yaml.MappingNode, path: Path, shapes: Sequence[Shape]) -> dict[str, Any]:
        pairs = list(self.merged(node, len(path)))
        self.places.setdefault(node, path)
        shapes = self.schema.tagged(shapes, [(key.value, value.value) for key, value in pairs])
        names = {fold(name): name for shape in shapes for name in shape.get("properties", {})}
        found: dict[str, Any] = {}
        first: dict[str, int] = {}
        brought = sum(1 for key, _ in node.value if isinstance(key, yaml.ScalarNode) and key.tag != MERGE)
        for place, (key_node, value_node) in enumerate(pairs):
            written = str(key_node.value)
            key = names.get(fold(written), written)
            if not path and key not in names.values() and _IGNORED.match(written):
                continue
            if written.startswith("-"):
                self.problem(key_node, f"a dash needs a space after it: '- {masked_text(written[1:])}'")
                self.document.lost.add(path)
                continue
            if key in found:
                if place < brought:
                    self.problem(key_node, f"'{masked_text(written)}' is given twice (first on line {first[key]})")
                continue
            first[key] = self.document.lines[(*path, key)] = line(key_node)
            below = shapes if is_json(shapes) else self.schema.below(shapes, key)
            found[key] = self.read(value_node, (*path, key), below)
        return found

    def merged(self, node: yaml.MappingNode, depth: int) -> Iterator[tuple[yaml.ScalarNode, yaml.Node]]:
        """The pairs of a mapping, its own first, then those that ``<<`` brings in."""
        if node in self.places:
            self.document.aliased.add(self.places[node])
        shared: list[yaml.Node] = []
        for key, value in node.value:
            if not isinstance(key, yaml.ScalarNode):
                self.problem(key, "a key must be a plain word")
            elif key.tag == MERGE:
                shared += value.value if isinstance(value, yaml.SequenceNode) else [value]
            else:
                yield key, value
        for other in shared:
            self.count(other, depth)
            if isinstance(other, yaml.MappingNode):
                yield from self.merged(other, depth + 1)
            else:
                self.problem(other, "'<<' takes a mapping, or a list of them")

    def scalar(self, node: yaml.Node, path: Path, shapes: Sequence[Shape]) -> Any:
        text, tag = str(node.value), str(node.tag)
        if tag not in _PLAIN and is_secret(path):
            return self.lose(path, "a value that begins with ! needs quotation marks")
        if tag not in _PLAIN:
            return self.lose(path, f"the tag {tag.replace(_TAG, '!!')} is not understood: only plain values are")
        if self.variables is not None and "${" in text:
            try:
                text, tag = self.expanded(self.variables, text, path, shapes), _TAG + "str"
            except MissingVariable as missing:
                if isinstance(missing, UnclosedVariable) and is_secret(path):
                    return self.lose(path, "a '${' has no '}': write ${NAME} for a variable, or $${ for the text")
                return self.lose(path, str(missing))
        if _WITHOUT_UNIT.fullmatch(text) and any(shape.get("pattern") == DURATION_PATTERN for shape in shapes):
            return text  # for the reader of durations to judge: YAML would make 90 of 1:30
        wanted = kinds(shapes)
        if wanted & {"integer", "number"} and re.fullmatch(r"[-+]?0[0-9]+", text):
            return int(text)  # YAML 1.1 takes 010 for 8, and 08 for a word
        if tag == _TAG + "str" and wanted and "string" not in wanted:
            # Generators put numbers into quotation marks, and what a variable brings is text.
            tag = self.resolver.resolve(yaml.ScalarNode, text, (True, False))
        kind = tag.removeprefix(_TAG)
        if kind == "null":
            return None
        if is_json(shapes) and kind in ("int", "float") and not _DECIMAL.fullmatch(text):
            return text  # a postal code, a time or a phone number
        if is_json(shapes) and kind == "bool" and text.lower() not in ("true", "false"):
            return self.lose(path, f'{text} is ambiguous: write "{text}" for that text, or else true or false')
        is_number = kind in ("int", "float") and ("string" not in wanted or wanted & {"integer", "number"})
        if is_number or (kind == "bool" and (not wanted or "boolean" in wanted)):
            try:
                return self.resolver.construct_object(yaml.ScalarNode(tag, text))
            except ValueError:
                return text
        return spelled(text, shapes)

    def expanded(self, variables: Variables, text: str, path: Path, shapes: Sequence[Shape]) -> str:
        if is_free_text(shapes):
            self.document.with_variables[path] = text
        if variables.deferred and kinds(shapes).isdisjoint({"integer", "number"}):
            variables.expand(text)  # a missing one is still an error now
            return text
        if is_prose(shapes) and (names := variables.unset_in(text)):
            self.document.unset[path] = names
        return variables.expand(text, prose=is_prose(shapes))

    def lose(self, path: Path, why: str) -> None:
        self.document.problems.append(f"{self.document.where(path)}: {why}")
        self.document.lost.add(path)

    def problem(self, node: yaml.Node, why: str) -> None:
        said = f"line {line(node)}: {why}"
        if said not in self.reported:
            self.reported.add(said)
            self.document.problems.append(said)


def line(node: Any) -> int:
    """The 1-based line on which a node, or an event of the parser, starts."""
    return int(node.start_mark.line) + 1


def _is_empty(node: yaml.Node) -> bool:
    """Whether a YAML document is empty, like the one after a trailing ``---`` separator."""
    return isinstance(node, yaml.ScalarNode) and node.value == "" and node.tag == NULL


def _name_in_braces(node: yaml.Node) -> str:
    """``{name}`` without quotation marks is a mapping to YAML, and was meant as a text."""
    if not isinstance(node, yaml.MappingNode) or not node.flow_style or len(node.value) != 1:
        return ""
    ((key, value),) = node.value
    return str(key.value) if isinstance(key, yaml.ScalarNode) and _is_empty(value) else ""


def _one_character(match: re.Match[str]) -> str:
    """Decode a JSON surrogate pair escape, which YAML does not support, into its single character."""
    return match[1] + bytes.fromhex(match[2] + match[3]).decode("utf-16-be")
