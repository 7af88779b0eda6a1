<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent><groupId>sluice</groupId><artifactId>sluice-platform</artifactId><version>${revision}</version><relativePath>pom.xml</relativePath></parent>
  <artifactId>sluice-kafka-darwin-arm64</artifactId>
  <name>sluice-kafka-darwin-arm64</name>
  <properties><sluice.os>darwin</sluice.os><sluice.arch>arm64</sluice.arch></properties>
</project>
